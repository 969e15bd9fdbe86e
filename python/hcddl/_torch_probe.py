"""What must be known of the user's code before a run, from one step and one evaluation on trial."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import Any

from torch import Tensor, nn

from . import _torch_reduction as reduction
from ._clock import skipping_sleep
from ._jobs import seeded
from ._learner import Client, run_as
from ._torch_batches import Batches
from ._torch_loop import Position, loader_at, of_job
from ._torch_meter import shapes, uncompiled
from ._torch_outputs import CallWatch, Meaning, is_of_pytorch, task_of_loss
from ._torch_private import check_module
from ._torch_step import Trial
from ._torch_task import Example, find
from ._torch_trainer import Trainer
from ._work import Work

_TRAINER_SETTINGS = ("compares_outputs", "evaluates_with_grad", "counts_work", "may_sleep", "meaning", "reported")


@dataclass
class Findings:
    """Plain data, since the trial runs in another process.

    Attributes:
        changing: The buffers that training changes.
        shape: The width of a prediction, and how many a sample has.
        outside_state: The user's variables that the trial has changed.
    """

    settings: dict[str, Any] = field(default_factory=dict)
    changing: set[str] = field(default_factory=set)
    batch: int = 1
    flops: float = 0.0
    counted_step: tuple[list[Any], float] | None = None
    shape: tuple[int, int] = (0, 1)
    metrics: set[str] = field(default_factory=set)
    outside_state: list[str] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    reads_rate: bool = False

    def apply(self, trainer: Trainer) -> None:
        vars(trainer).update(self.settings)
        trainer.declare_reported()
        replica = trainer.replica
        replica.changing = self.changing
        replica.select(replica.trainable + [name for name in replica.buffers if name in self.changing])


class _WatchedClient(Client):
    found: Findings

    def __getattribute__(self, name: str) -> Any:
        if name == "lr":
            self.found.reads_rate = True
        return super().__getattribute__(name)


class Probe:
    def __init__(self, trainer: Trainer, name: str, flops: float | str | None) -> None:
        self._trainer, self._task, self._name, self._flops = trainer, trainer.task, name, flops
        self._found, self._training = Findings(), CallWatch()
        sizes = [0 if shard.is_idle else shard.samples for shard in trainer.data.shards]
        self._client = sizes.index(max(sizes))

    def __call__(self) -> Findings:
        trainer, found, slept = self._trainer, self._found, Work()
        before, is_private = trainer.snapshot(), trainer.data.settings.is_private
        can_count = self._flops is None and not is_private
        with skipping_sleep(slept), uncompiled():
            self._find_form_of_loss()
            self._note_step(self._try_step())
            found.apply(trainer)
            if is_private:
                with trainer.replica.active(training=True):
                    check_module(trainer.replica, bool(trainer.payloads))
            self._try_evaluation()
            trainer.may_sleep = can_count and (before.may_sleep or slept.sleep_s > 0)
            trainer.counts_work = can_count and (trainer.may_sleep or bool(self._task.fit) or self._do_shapes_vary())
        if (before.may_sleep or slept.sleep_s) and not can_count:
            found.notes.append(
                "with `flops=` or privacy, `sleep` takes no virtual time; give the devices a `step_time`"
            )
        found.outside_state = trainer.snapshot().changed_since(before)
        found.settings = {name: getattr(trainer, name) for name in _TRAINER_SETTINGS}
        return found

    def _find_form_of_loss(self) -> None:
        """A loss of the user's takes the model and a batch, unless it works only on outputs and targets."""
        trainer = self._trainer
        if trainer.compares_outputs or (self._task.fit and self._task.evaluate):
            return
        function: Any = getattr(self._task.loss, "forward", self._task.loss)
        if not {"model", "batch"}.isdisjoint(getattr(getattr(function, "__code__", None), "co_varnames", ())[:3]):
            return
        errors = []
        for trainer.compares_outputs in (False, True):
            client = trainer.load(trainer.first(), Client(self._client))
            try:
                with seeded(0), trainer.replica.active(training=True), trainer.autocast():
                    run_as(client, lambda: trainer.forward(*trainer.data.training(self._client, 0, 1)))
                    return
            except Exception as error:  # noqa: BLE001 (the user's code)
                errors.append(error)
        raise errors[0] from errors[1]

    def _do_shapes_vary(self) -> bool:
        data = self._trainer.data
        found: dict[int, set[Any]] = {}
        for client in range(0, len(data.sizes), -(-len(data.sizes) // 4)):
            batches = data.training(client, 0, 2)
            for size, batch in zip(batches.sizes, run_as(Client(client), list, batches), strict=True):
                found.setdefault(size, set()).add(shapes(batch))
                found.setdefault(0, set()).add(shapes(batch, first_dim=1))
        return any(len(own) > 1 for own in found.values())

    def _trial(self, batches: Any, samples: int) -> Trial:
        trainer, first = self._trainer, self._trainer.first()

        def prepare() -> tuple[Client, Any]:
            watched = _WatchedClient(self._client)
            watched.found = self._found
            client = trainer.load(first, watched)
            return client, batches if self._task.fit else run_as(client, list, batches)

        with self._training:
            return Trial(trainer.replica, prepare, lambda given: run_as(given[0], trainer.run, given[1]), samples)

    def _try_step(self) -> Trial:
        data, shard = self._trainer.data, self._trainer.data.shards[self._client]
        loader = of_job(data, self._client, 0, 1)
        self._found.batch = loader.sizes[0]
        try:
            trial = self._trial(loader, self._found.batch)
        except Exception:
            if not self._task.fit:
                raise
        else:
            # A loop over a loader of its own passes over the whole dataset.
            trial.samples = trial.samples if loader.passes else shard.samples
            return trial
        # A loop may need several batches, or its own sampler.
        with loader_at(data, self._client, Position(0), shard.batches_per_epoch) as whole:
            return self._trial(whole, shard.samples)

    def _note_step(self, trial: Trial) -> None:
        found, replica = self._found, self._trainer.replica
        found.flops = trial.forward_flops(self._flops, self._name)
        found.notes += trial.cost_warnings(self._flops, self._name)
        if self._flops is None:
            weights = sum(tensor.numel() * tensor.element_size() for tensor in replica.tensors.values())
            share = found.batch / trial.samples
            kernels = [kernel._replace(times=share * kernel.times) for kernel in trial.kernels]
            found.counted_step = (kernels, weights + 4 * replica.size + share * trial.activation_bytes)
        for name in trial.changed_parameters:
            if name not in replica.trainable:
                raise ValueError(f"training changes the frozen parameter `{name}`; register it as a buffer")
            if not self._task.fit:
                found.notes.append(f"in-place changes of `{name}` are lost after each step; `fit=` keeps them")
        found.changing = trial.changed_buffers | replica.known_buffers(self._task.buffers)
        if self._task.fit and not (self._task.loss or self._task.evaluate) and self._trains_with_other_loss(trial):
            found.notes.append("the reported loss is plain cross-entropy, but `fit` uses another; pass it as `loss=`")

    def _trains_with_other_loss(self, trial: Trial) -> bool:
        defaults = {"weight": None, "ignore_index": -100, "label_smoothing": 0.0, "reduction": "mean"}
        return bool(trial.changed_parameters) and not any(
            task_of_loss(loss) == "multiclass"
            and all(repr(options.get(key, value)) == repr(value) for key, value in defaults.items())
            for loss, options in self._training.losses
        )

    def _try_evaluation(self) -> None:
        trainer = self._trainer
        batches, first = trainer.data.evaluation(None), trainer.first()
        # Metrics of a whole set, such as AUROC, may be undefined on one batch.
        if not self._task.evaluate:
            del batches.places[1:]
        # A loss may differentiate, as a gradient penalty does. Any other error is raised again.
        for trainer.evaluates_with_grad in (False, True):
            try:
                notes = trainer.evaluating(first, self._find_meaning, batches)
                self._found.metrics = set(trainer.score(first, batches))
                break
            except RuntimeError:
                if trainer.evaluates_with_grad:
                    raise
        self._found.notes += [] if self._task.metrics or self._task.evaluate else notes
        self._find_reduction(batches)

    def _find_reduction(self, batches: Batches) -> None:
        trainer, task = self._trainer, self._task
        if task.stated_reduction:
            is_summed = task.stated_reduction == "sum"
        elif (
            (task.fit and task.evaluate)
            or trainer.meaning.is_summed
            or is_of_pytorch(task.loss)
            and trainer.meaning.task != "other"
        ):
            return
        elif (is_summed := trainer.evaluating(trainer.first(), reduction.is_summed, trainer, batches)) is None:
            self._found.notes += [] if task.evaluate else [reduction.ASSUMED]
        trainer.meaning = replace(trainer.meaning, is_summed=bool(is_summed))

    def _find_meaning(self, batches: Batches) -> list[str]:
        trainer, task, watch = self._trainer, self._task, CallWatch()
        is_asked = task.outputs or task.stated_task not in (None, "other")
        if not (trainer.compares_outputs or is_asked):
            return []
        try:
            with watch:
                outputs, targets = trainer.outputs(next(iter(batches)))
        except Exception:
            # Batches that only the user's `evaluate` and `fit` read need no particular form.
            if task.evaluate and not is_asked:
                return []
            raise
        if not (isinstance(outputs, Tensor) and isinstance(targets, Tensor) and targets.dim()):
            if task.stated_task not in (None, "other"):
                raise TypeError("`task` needs the outputs and the targets as one tensor each; pass `outputs=`")
            return []
        # With both `fit` and `evaluate`, the default loss is never used.
        has_loss = trainer.compares_outputs and (task.loss or not (task.fit and task.evaluate))
        example = Example(outputs.detach(), targets, (task.loss or nn.functional.cross_entropy) if has_loss else None)
        base = Meaning(are_probabilities=watch.are_probabilities(outputs, task.loss))
        trainer.meaning, notes = find(example, base, task.stated_task, self._training.losses)
        if trainer.meaning.task != "other":
            rows = trainer.meaning.rows(outputs)
            self._found.shape = rows.shape[1], max(1, len(rows) // batches.sizes[0])
        return notes
