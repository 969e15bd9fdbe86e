"""Calls the user's PyTorch code. A worker process holds one `Trainer`, which serves every client."""

from __future__ import annotations

import contextlib
import functools
import math
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

import torch
from torch import Tensor, nn

from . import _torch_private as private
from ._clock import skipping_sleep
from ._learner import Client, current_client, run_as
from ._outside_state import Snapshot
from ._state import Vector, from_bytes, to_bytes
from ._torch_batches import Batches, Data
from ._torch_frozen import FrozenWeights
from ._torch_loop import Loader, Position, counting_steps, loader_at
from ._torch_meter import Meter
from ._torch_outputs import Meaning, is_of_pytorch, tensor_of
from ._torch_replica import Replica, cast, flatten, use_threads
from ._work import Work


@dataclass(frozen=True)
class Task:
    """The arguments of `hcddl.torch.learner` that jobs need."""

    loss: Callable[..., Any] | None
    metrics: Callable[..., Any] | None
    evaluate: Callable[..., Any] | None
    fit: Callable[..., Any] | None
    payloads: dict[str, Tensor]
    buffers: Sequence[str]
    autocast: torch.dtype | None
    device: Any
    threads: int
    outputs: Callable[..., Any] | None
    stated_task: str | None = None
    stated_reduction: str | None = None


@dataclass
class Trained:
    """The result of a job.

    Attributes:
        values: One gradient, or the model after `fit`.
        steps: Those that `fit` took, if they could be counted.
        changed: The user's variables that the job has changed.
    """

    values: Vector
    loss: float
    samples: int
    state: bytes
    work: Work | None
    position: Position
    steps: int | None
    changed: list[str]


def _numbers(metrics: Any, place: str) -> dict[str, float]:
    try:
        return {str(name): float(value) for name, value in metrics.items()}
    except (AttributeError, TypeError, ValueError, RuntimeError):
        raise TypeError(f"`{place}` must return a dictionary of single numbers, found {metrics!r:.200}") from None


def _loss_of_fit(value: Any) -> float:
    try:
        return math.nan if value is None else float(torch.as_tensor(value).detach())
    except (TypeError, ValueError, RuntimeError, KeyError):
        raise TypeError(
            f"`fit` must return nothing, the loss or a dictionary of numbers, found {type(value).__name__}; "
            "it trains the model in place"
        ) from None


@contextlib.contextmanager
def _without_leftovers(module: nn.Module) -> Iterator[None]:
    """Opacus leaves hooks and attributes on the module, which serves the next client too."""
    before = [(vars(one), set(vars(one))) for one in (*module.modules(), *module.parameters())]
    try:
        yield
    finally:
        hooks = [hook for part in module.modules() for hook in vars(part).get("autograd_grad_sample_hooks", ())]
        for hook in hooks:
            hook.remove()
        for attributes, names in before if hooks else ():
            for name in attributes.keys() - names:
                del attributes[name]


class Trainer:
    # Set once pretrained weights are loaded.
    frozen: FrozenWeights

    def __init__(self, task: Task, replica: Replica, data: Data, lr: float) -> None:
        self.task, self.replica, self.data, self._lr = task, replica, data, lr
        self.evaluates_with_grad = self.counts_work = self.may_sleep = self.reports_per_batch = False
        self._jobs = 0
        self.compares_outputs = is_of_pytorch(task.loss)
        self.meaning = Meaning()
        # The numbers besides the loss that `fit` returns. They travel as payloads.
        self.reported: list[str] = []
        self._device = replica.parameter_values()[0].device
        self.payloads = {name: tensor.to(self._device) for name, tensor in task.payloads.items()}
        self._loss = task.loss.to(self._device) if isinstance(task.loss, nn.Module) else task.loss

    def __call__(self, method: str, *arguments: Any) -> Any:
        use_threads(self.task.threads)
        return getattr(self, method)(*arguments)

    def declare_reported(self) -> None:
        self.payloads |= {name: torch.zeros((), device=self._device) for name in self.reported}

    def first(self) -> Vector:
        return flatten([*map(self.replica.initial, self.replica.names), *self.payloads.values()])

    def load(self, params: Vector, client: Client) -> Client:
        """Hands the weights to the module, and the payloads behind them to the client."""
        start = self.replica.size
        self.replica.load(params[:start])
        for name, like in self.payloads.items():
            client.payloads[name] = cast(torch.from_numpy(params[start : start + like.numel()]).view_as(like), like)
            start += like.numel()
        client.lr = self._lr
        return client

    def _sent_payloads(self, client: Client) -> list[Tensor]:
        sent = {name: torch.as_tensor(value, device=self._device) for name, value in client.payloads.items()}
        found, declared = ({name: list(one.shape) for name, one in both.items()} for both in (sent, self.payloads))
        if found != declared:
            raise ValueError(f"the client's payloads have the shapes {found}, but `payloads` declares {declared}")
        return [sent[name] for name in self.payloads]

    def snapshot(self) -> Snapshot:
        names = ("loss", "metrics", "evaluate", "fit", "outputs")
        return Snapshot({name: getattr(self.task, name) for name in names}, self.replica.module)

    def train(self, job: tuple[int, int, int], state: bytes, params: Vector, position: Position, count: int) -> Trained:
        self._jobs += 1
        # Variables may be large, so they are compared ever more rarely.
        before = self.snapshot() if self._jobs.bit_count() == 1 else None
        client = self.load(params, Client(*job, from_bytes(state)))
        batches = self.data.training(job[0], position.batch, count)
        meter, work = Meter() if self.counts_work else None, Work()
        metered = meter.running() if meter else contextlib.nullcontext()
        with self.replica.active(training=True), skipping_sleep(work) if self.may_sleep else contextlib.nullcontext():
            if self.task.fit:
                tensors = self.replica.parameter_values()
                with loader_at(self.data, job[0], position, count) as loader, counting_steps(tensors) as taken, metered:
                    loss = run_as(client, self.run, loader)
                steps = taken()
            else:
                given = run_as(client, list, batches)
                with metered:
                    loss = run_as(client, self.run, given)
                tensors, steps = self.replica.gradients(), None
            self.frozen.check(takes_own_steps=bool(self.task.fit))
            values = flatten([*tensors, *self.replica.buffer_values(), *self._sent_payloads(client)])
            state = to_bytes(client.state)
        if meter:
            work.add(meter.work())
        changed = self.snapshot().changed_since(before) if before else []
        samples = sum(batches.sizes) or self.data.sizes[job[0]]
        if self.meaning.is_summed and not (self.task.fit or self.reports_per_batch):
            loss /= samples
        return Trained(values, loss, samples, state, work if meter else None, position, steps, changed)

    def clipped_sum(
        self, job: tuple[int, int, int], params: Vector, indices: list[int], clip: float
    ) -> tuple[Vector, float]:
        """The sum of the clipped gradients of some samples, and their mean loss."""
        client, replica = self.load(params, Client(*job)), self.replica
        batches = run_as(client, list, self.data.singly(job[0], indices))
        with replica.active(training=True):
            total, loss = run_as(client, self._clip, batches, clip)
            self.frozen.check(takes_own_steps=False)
        if client.state:
            raise ValueError("`training.privacy`: `client().state` lets one sample affect others; keep no state")
        return total.numpy(), loss / max(1, len(indices))

    def _clip(self, batches: list[Any], clip: float) -> tuple[Tensor, float]:
        replica, loss = self.replica, self._loss
        # A function of the user's may hold parameters, to which `torch.func` would give no gradient.
        if is_of_pytorch(loss) and not (self.task.autocast or self.task.outputs):
            with contextlib.suppress(RuntimeError, TypeError):
                rows = private.vectorised(replica, loss or nn.functional.cross_entropy, batches)
                return private.clipped_sum(rows, replica.size, clip)
        return private.clipped_sum(
            private.one_by_one(replica, lambda one: self.run([one]), batches), replica.size, clip
        )

    def run(self, batches: Any) -> float:
        if self.task.fit:
            with _without_leftovers(self.replica.module):
                loss = self.task.fit(self.replica.module, batches)
            if isinstance(loss, Mapping):
                metrics = _numbers(loss, "fit")
                loss = metrics.pop("loss", None)
                current_client().payloads.update(metrics)
                self.reported = list(metrics)
            return _loss_of_fit(loss)
        (batch,) = batches
        with self.autocast():
            loss = self.forward(batch)[0]
        if not isinstance(loss, Tensor) or loss.numel() != 1:
            found = f"the shape {list(loss.shape)}" if isinstance(loss, Tensor) else type(loss).__name__
            raise TypeError(f"`loss` must return a tensor with one value, found {found}")
        torch.autograd.backward(loss)
        return loss.item()

    def autocast(self) -> contextlib.AbstractContextManager[Any]:
        dtype = self.task.autocast
        return torch.autocast(self._device.type, dtype) if dtype else contextlib.nullcontext()

    def outputs(self, batch: Any) -> tuple[Any, Any]:
        if self.task.outputs:
            outputs, targets = self.task.outputs(self.replica.module, batch)
            return outputs, targets
        if not isinstance(batch, (list, tuple)) or len(batch) != 2:
            found = f"the keys {list(batch)}" if isinstance(batch, Mapping) else f"a {type(batch).__name__}"
            raise TypeError(
                f"expected batches of (inputs, targets), found {found}; pass `loss=lambda model, batch: ...`"
            )
        return tensor_of(self.replica.module(batch[0])), batch[1]

    def forward(self, batch: Any) -> tuple[Any, tuple[Any, Any] | None]:
        """The loss, and the outputs and targets if it was computed from them."""
        if self._loss is not None and not self.compares_outputs:
            return self._loss(self.replica.module, batch), None
        outputs, targets = self.outputs(batch)
        if self._loss is None and targets.is_floating_point():
            raise TypeError("the default loss needs class labels, but the targets are floats; pass `loss=`")
        if self._loss is None and outputs.numel() == len(targets):
            raise TypeError("the default loss needs an output for each class, but the module has one; pass `loss=`")
        return (self._loss or nn.functional.cross_entropy)(outputs, targets), (outputs, targets)

    def evaluating(self, params: Vector, function: Callable[..., Any], *arguments: Any, state: bytes = b"") -> Any:
        client = self.load(params, Client(state=from_bytes(state)))
        with (
            self.replica.active(training=False),
            self.autocast(),
            torch.set_grad_enabled(self.evaluates_with_grad),
            skipping_sleep(Work()) if self.may_sleep else contextlib.nullcontext(),
        ):
            return run_as(client, function, *arguments)

    def evaluate(
        self, params: Vector, client: int | None, on_validation: bool, with_outputs: bool, state: bytes
    ) -> Any:
        """The metrics, the number of samples, and the predictions with their targets."""
        batches = self.data.evaluation(client, on_validation)
        kept: list[tuple[Tensor, Tensor]] | None = [] if with_outputs and self.meaning.task != "other" else None
        metrics = self.score(params, batches, kept, state)
        return metrics, sum(batches.sizes), tuple(map(flatten, zip(*kept, strict=True))) if kept else None

    def score(
        self, params: Vector, batches: Batches, kept: list[Any] | None = None, state: bytes = b""
    ) -> dict[str, float]:
        if not batches.places:
            return {"loss": 0.0}
        evaluating = functools.partial(self.evaluating, params, state=state)
        if not self.task.evaluate:
            return dict(evaluating(self._means, batches, kept))
        metrics = _numbers(evaluating(self.task.evaluate, self.replica.module, Loader(lambda _: batches)), "evaluate")
        if "loss" not in metrics:
            raise ValueError(f"`evaluate` must return a `loss`, found only {list(metrics)}")
        lacks_accuracy = self.meaning.has_classes and "accuracy" not in metrics
        if kept is not None or lacks_accuracy:
            pairs = [] if kept is None else kept
            evaluating(pairs.extend, (self.meaning.predictions(*self.outputs(one)) for one in batches))
            if lacks_accuracy:
                hits = torch.cat([rows.argmax(1) == targets for rows, targets in pairs])
                metrics["accuracy"] = int(hits.sum()) / max(len(hits), 1)
        return metrics

    def _means(self, batches: Batches, kept: list[Any] | None) -> dict[str, float]:
        terms: dict[str, list[tuple[float, int]]] = {}
        for batch, size in zip(batches, batches.sizes):
            value, pair = self.forward(batch)
            count, weighted = size, {}
            if self.meaning.task != "other":
                rows, targets = self.meaning.predictions(*(pair or self.outputs(batch)))
                if kept is not None:
                    kept.append((rows, targets))
                if self.meaning.has_classes:
                    # Ignored targets count for neither figure.
                    accuracy = float((rows.argmax(1) == targets).cpu().double().mean())
                    count, weighted = len(rows), {"accuracy": (accuracy, len(rows))}
            loss = float(torch.as_tensor(value).detach())
            weighted["loss"] = (loss / max(count, 1) if self.meaning.is_summed else loss, count)
            if self.task.metrics:
                own = _numbers(self.task.metrics(self.replica.module, batch), "metrics")
                weighted.update({name: (value, size) for name, value in own.items()})
            for name, term in weighted.items():
                terms.setdefault(name, []).extend([term] if term[1] else [])
        return {name: sum(v * n for v, n in own) / max(1, sum(n for _, n in own)) for name, own in terms.items()}
