"""The learner behind `hcddl.torch.learner`: prepares module and data, and hands jobs to workers."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import torch

from ._aggregator import PAYLOAD
from ._jobs import Workers, seed_of, seeded
from ._learner import Client, Scored, current_client, run_as
from ._state import Vector
from ._torch_batches import Data
from ._torch_data import Settings, checked, class_labels, dataset_of, hold_out, is_per_client, of_sites, subsets
from ._torch_frozen import FrozenWeights
from ._torch_meter import shapes
from ._torch_private import check_module
from ._torch_replica import Replica, build, use_threads
from ._torch_step import Trial
from ._torch_trainer import Task, Trainer
from ._torch_weights import pretrained


@dataclass
class _TorchLearner:
    name: str
    make: Callable[[], torch.nn.Module]
    task: Task
    data: Any
    test: Any
    labels: Any
    collate: Any
    given_flops: float | str | None
    validation: Any = None
    sites: Any = None

    _parallel = True
    _is_pure = True

    def _configure(self, given: dict[str, Any]) -> int | None:
        """Receives the scenario's settings. Returns the number of samples to partition, if there are any."""
        settings = self._settings = Settings(**given)
        self._notes: list[str] = []
        if self.sites:
            self.data, self.test, self.validation = of_sites(self.sites, settings)
        if settings.is_private:
            self._check_private()
        if self.task.fit and not settings.is_plain_sgd:
            self._notes.append(
                "`fit` replaces `training.optimizer` and `training.schedule`; it sees only `client().lr`"
            )
        if not is_per_client(self.data):
            return len(dataset_of(checked(self.data, "`data`")))
        if settings.partition != "iid" or settings.test_fraction is not None or self.labels is not None:
            self._notes.append("`partition` and `labels` have no effect: `data` has a dataset for each client")
        return None

    def _check_private(self) -> None:
        settings, is_central = self._settings, not is_per_client(self.data)
        if self.task.fit:
            raise ValueError("`training.privacy` cannot clip the steps of `fit`; pass `loss=`, or use Opacus in `fit`")
        if self.test is None and not (is_central and settings.test_fraction is not None):
            raise ValueError("`training.privacy`: exact scores on the training data would reveal them; pass `test=`")
        if is_central and settings.partition not in ("iid", "slices", "quantity", "file"):
            raise ValueError(
                f"`training.privacy`: with `partition: {settings.partition}`, one label changes where other samples "
                "go; use `iid`, or pass a dataset for each client"
            )

    def _labels(self) -> list[int] | None:
        if self._settings.partition == "iid":
            return None
        with seeded(self._settings.data_seed):
            return class_labels(dataset_of(self.data), self.labels)

    def _assign(self, shards: list[list[int]]) -> None:
        if (fraction := self._settings.test_fraction) is not None:
            if self.test is not None:
                raise ValueError("both `test` and `partition.test_share` provide test data; remove one of them")
            shards, held = hold_out(shards, fraction, self._settings.data_seed)
            self.test = subsets(self.data, held, for_training=False)
        self.data = subsets(self.data, shards, for_training=True)

    def begin(self, shards: int, seed: int) -> None:
        if self.test is None:
            self._notes.append("the reported metrics are those of the training data; pass `test=` for held-out data")
        with seeded(seed):
            use_threads(self.task.threads)
            trainer = self._trainer = self._new_trainer()
            trainer.frozen = FrozenWeights(trainer.replica)
            self._find_form_of_loss(trainer)
            self._try_step(trainer)
            if self._settings.is_private:
                check_module(trainer.replica, bool(trainer.payloads))
            self._first = trainer.first()
            self._try_evaluation(trainer)
            self._counts_work = trainer.counts_work = self._does_work_vary(trainer.data)
            self._data_fingerprint = f"{trainer.data.sizes} {trainer.frozen.checksum}"
        replica = trainer.replica
        self.tensors = [(name, list(replica.tensors[name].shape), name in replica.buffers) for name in replica.names]
        self.tensors += [(PAYLOAD + name, list(tensor.shape), True) for name, tensor in trainer.payloads.items()]
        is_on_cpu = replica.parameter_values()[0].is_cpu
        self._workers = Workers(trainer, count=None if is_on_cpu else 1, fork=self.task.threads == 1)

    def _new_trainer(self) -> Trainer:
        settings, device = self._settings, self.task.device
        data = Data(self.data, self.test, settings, self.collate, device, self.validation)
        # The default batch size cannot be told from one that was written.
        pairs = zip(data.shards, settings.batch_sizes, strict=True)
        if any(
            shard.has_loader and size not in (32, shard.batch) and shard.samples > shard.batch for shard, size in pairs
        ):
            self._notes.append("`training.batch_size` has no effect: the loaders in `data` make the batches")
        module = build(self.make, settings.init_seed)
        trainer = Trainer(self.task, Replica(module if device is None else module.to(device)), data, settings.lr)
        if settings.init_from:
            payloads = {PAYLOAD + name: tensor for name, tensor in trainer.payloads.items()}
            loaded, notes = pretrained(settings.init_from, module, payloads)
            trainer.payloads = {name: loaded.pop(PAYLOAD + name, own) for name, own in trainer.payloads.items()}
            trainer.replica.overrides = loaded
            self._notes += notes
        return trainer

    def _find_form_of_loss(self, trainer: Trainer) -> None:
        """A loss of the user's takes the model and a batch, unless it works only on outputs and targets."""
        if trainer.compares_outputs or (self.task.fit and self.task.evaluate):
            return
        function: Any = getattr(self.task.loss, "forward", self.task.loss)
        if not {"model", "batch"}.isdisjoint(getattr(getattr(function, "__code__", None), "co_varnames", ())[:3]):
            return
        errors = []
        for trainer.compares_outputs in (False, True):
            try:
                with seeded(0):
                    return trainer.try_loss()
            except Exception as error:  # noqa: BLE001 (the user's code)
                errors.append(error)
        raise errors[0] from errors[1]

    def _does_work_vary(self, data: Data) -> bool:
        """Whether the trial step cannot stand for all: under a loop of the user's, or with samples of varying shape."""
        if self.given_flops is not None or self._settings.is_private:
            return False
        if self.task.fit:
            return True
        clients = range(0, len(data.sizes), -(-len(data.sizes) // 4))
        found: dict[int, set[Any]] = {}
        for client in clients:
            batches = data.training(client, 0, 2)
            for size, batch in zip(batches.sizes, run_as(Client(client), list, batches), strict=True):
                found.setdefault(size, set()).add(shapes(batch))
                found.setdefault(0, set()).add(shapes(batch, first_dim=1))
        return any(len(own) > 1 for own in found.values())

    def _try_step(self, trainer: Trainer) -> None:
        replica, sizes = trainer.replica, trainer.data.sizes
        largest = sizes.index(max(sizes))
        batches, first = trainer.data.training(largest, 0, 1), trainer.first()
        self.batch = batches.sizes[0]
        loader = trainer.data.loader(largest, batches)
        trial = Trial(
            replica,
            lambda: (trainer.load(first, Client(largest)), loader if self.task.fit else list(batches)),
            lambda given: run_as(given[0], trainer.run, given[1]),
            self.batch,
        )
        if self.task.fit and not loader.is_used:
            # A loop over a loader of its own passes over the whole dataset.
            trial.samples = sizes[largest]
        trainer.declare_reported()
        self.flops = trial.forward_flops(self.given_flops, self.name)
        self._notes += trial.cost_warnings(self.given_flops, self.name)
        if self.given_flops is None:
            weights = sum(tensor.numel() * tensor.element_size() for tensor in replica.tensors.values())
            share = self.batch / trial.samples
            kernels = [kernel._replace(times=share * kernel.times) for kernel in trial.kernels]
            self._counted_step = (kernels, weights + 4 * replica.size + share * trial.activation_bytes)
        for name in trial.changed_parameters:
            if name not in replica.trainable:
                raise ValueError(f"training changes the frozen parameter `{name}`; register it as a buffer")
            if not self.task.fit:
                self._notes.append(f"in-place changes of `{name}` are lost after each step; `fit=` keeps them")
        replica.changing = trial.changed_buffers | replica.known_buffers(self.task.buffers)
        replica.select(replica.trainable + [name for name in replica.buffers if name in replica.changing])

    def _try_evaluation(self, trainer: Trainer) -> None:
        data, sites = trainer.data, [folder.name for folder in self._settings.sites]
        batches = data.evaluation(None)
        # Metrics of a whole set, such as AUROC, may be undefined on one batch.
        if not self.task.evaluate:
            del batches.places[1:]
        try:
            shape, metrics = trainer.inspect_outputs(self._first, batches), trainer.score(self._first, batches)
        except RuntimeError:
            # A loss may differentiate, as a gradient penalty does. Any other error is raised again.
            trainer.evaluates_with_grad = True
            shape, metrics = trainer.inspect_outputs(self._first, batches), trainer.score(self._first, batches)
        self._has_accuracy = "accuracy" in metrics
        kind = trainer.kind if trainer.kind in ("", "numbers") else "classes"
        held_out = [data.held_out(client) for client in range(len(data.sizes))]
        self._scored = Scored(kind, *shape, held_out, sum(data.held_out(None)), sites)
        if sites and (own := sorted(metrics.keys() - {"loss", "accuracy"})):
            self._notes.append(f"sites report only the built-in metrics, so {own} are left out")

    def _batching(self, shard: int) -> tuple[int, int]:
        own = self._trainer.data.shards[shard]
        return own.batch, own.batches_per_epoch

    def samples(self, shard: int) -> int:
        return self._trainer.data.sizes[shard]

    def first(self, seed: int) -> Vector:
        # The module was built from this seed: a study makes a learner for each.
        return self._first

    def score(self, params: Vector, shard: int | None, on_validation: bool, with_outputs: bool) -> tuple[Any, ...]:
        seed = seed_of(self._settings.data_seed, *(["validation"] if on_validation else ["evaluation", str(shard)]))
        metrics, samples, outputs = self._workers.call(seed, "evaluate", params, shard, on_validation, with_outputs)
        return metrics.pop("loss"), metrics.pop("accuracy", 0.0), samples, metrics, outputs

    @property
    def _has_validation(self) -> bool:
        return self.validation is not None

    def _run(self, params: Vector, first: int, count: int, key: int) -> tuple[Vector, float, int]:
        client = current_client()
        # The state stays encoded between steps, so it is copied alike with and without worker processes.
        job, state = (client.id, client.version, client.step), client.state.pop("encoded", b"")
        values, loss, samples, state, work = self._workers.call(key, "train", job, state, params, first, count)
        if work:
            client._work.add(work)
        if state:
            client.state["encoded"] = state
        return values, loss, samples


class GradientLearner(_TorchLearner):
    """The simulator takes the steps, so every policy works."""

    def gradient(self, shard: int, batch: int, params: Vector, key: int) -> tuple[Vector, float, int]:
        return self._run(params, batch, 1, key)

    def clipped_sum(self, indices: list[int], params: Vector, clip: float, key: int) -> Any:
        client = current_client()
        return self._workers.call(key, "clipped_sum", (client.id, client.version, client.step), params, indices, clip)


class LoopLearner(_TorchLearner):
    """The user's `fit` takes the steps."""

    def train(self, shard: int, version: int, params: Vector, steps: int, key: int) -> tuple[Vector, float, int]:
        return self._run(params, current_client().step, steps, key)
