"""Calls the user's PyTorch code. A worker process holds one `Trainer`, which serves every client."""

from __future__ import annotations

import contextlib
import math
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

import torch
from torch import Tensor, nn

from . import _torch_private as private
from ._learner import Client, current_client, run_as
from ._state import Vector, from_bytes, to_bytes
from ._torch_batches import Batches, Data, Loader
from ._torch_frozen import FrozenWeights
from ._torch_meter import Meter
from ._torch_outputs import is_of_pytorch, kind_of, predictions, tensor_of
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


def _numbers(metrics: Any, place: str) -> dict[str, float]:
    try:
        return {str(name): float(value) for name, value in metrics.items()}
    except (AttributeError, TypeError, ValueError, RuntimeError):
        raise TypeError(f"`{place}` must return a dictionary of single numbers, found {metrics!r}") from None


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
        self._task, self.replica, self.data, self._lr = task, replica, data, lr
        self.evaluates_with_grad = self.counts_work = False
        self.compares_outputs = is_of_pytorch(task.loss)
        # What the outputs mean, if the built-in metrics can use them.
        self.kind = ""
        # The numbers besides the loss that `fit` returns. They travel as payloads.
        self.reported: list[str] = []
        self._device = replica.parameter_values()[0].device
        self.payloads = {name: tensor.to(self._device) for name, tensor in task.payloads.items()}
        self._loss = task.loss.to(self._device) if isinstance(task.loss, nn.Module) else task.loss

    def __call__(self, method: str, *arguments: Any) -> Any:
        use_threads(self._task.threads)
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

    def train(
        self, job: tuple[int, int, int], state: bytes, params: Vector, first: int, count: int
    ) -> tuple[Vector, float, int, bytes, Work | None]:
        """One gradient, or the model after `fit`; then the loss, the samples, the client's state and the work."""
        client = self.load(params, Client(*job, from_bytes(state)))
        batches = self.data.training(job[0], first, count)
        meter = Meter() if self.counts_work else None
        with self.replica.active(training=True):
            given = self.data.loader(job[0], batches) if self._task.fit else run_as(client, list, batches)
            with meter.running() if meter else contextlib.nullcontext():
                loss = run_as(client, self.run, given)
            self.frozen.check(takes_own_steps=bool(self._task.fit))
            tensors = self.replica.parameter_values() if self._task.fit else self.replica.gradients()
            values = flatten([*tensors, *self.replica.buffer_values(), *self._sent_payloads(client)])
            return values, loss, sum(batches.sizes), to_bytes(client.state), meter.work() if meter else None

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
        if is_of_pytorch(loss) and not (self._task.autocast or self._task.outputs):
            with contextlib.suppress(RuntimeError, TypeError):
                rows = private.vectorised(replica, loss or nn.functional.cross_entropy, batches)
                return private.clipped_sum(rows, replica.size, clip)
        return private.clipped_sum(
            private.one_by_one(replica, lambda one: self.run([one]), batches), replica.size, clip
        )

    def run(self, batches: Any) -> float:
        if self._task.fit:
            with _without_leftovers(self.replica.module):
                loss = self._task.fit(self.replica.module, batches)
            if isinstance(loss, Mapping):
                metrics = _numbers(loss, "fit")
                loss = metrics.pop("loss", None)
                current_client().payloads.update(metrics)
                self.reported = list(metrics)
            return math.nan if loss is None else float(torch.as_tensor(loss).detach())
        (batch,) = batches
        with self._autocast():
            loss = self._forward(batch)[0]
        if not isinstance(loss, Tensor) or loss.numel() != 1:
            found = f"the shape {list(loss.shape)}" if isinstance(loss, Tensor) else type(loss).__name__
            raise TypeError(f"`loss` must return a tensor with one value, found {found}")
        torch.autograd.backward(loss)
        return loss.item()

    def _autocast(self) -> contextlib.AbstractContextManager[Any]:
        dtype = self._task.autocast
        return torch.autocast(self._device.type, dtype) if dtype else contextlib.nullcontext()

    def _outputs(self, batch: Any) -> tuple[Any, Any]:
        if self._task.outputs:
            outputs, targets = self._task.outputs(self.replica.module, batch)
            return outputs, targets
        if not isinstance(batch, (list, tuple)) or len(batch) != 2:
            found = f"the keys {list(batch)}" if isinstance(batch, Mapping) else f"a {type(batch).__name__}"
            raise TypeError(
                f"expected batches of (inputs, targets), found {found}; pass `loss=lambda model, batch: ...`"
            )
        return tensor_of(self.replica.module(batch[0])), batch[1]

    def _forward(self, batch: Any) -> tuple[Any, tuple[Any, Any] | None]:
        """The loss, and the outputs and targets if it was computed from them."""
        if self._loss is not None and not self.compares_outputs:
            return self._loss(self.replica.module, batch), None
        outputs, targets = self._outputs(batch)
        if self._loss is None and targets.is_floating_point():
            raise TypeError("the default loss needs class labels, but the targets are floats; pass `loss=`")
        return (self._loss or nn.functional.cross_entropy)(outputs, targets), (outputs, targets)

    def try_loss(self) -> None:
        client = self.load(self.first(), Client(0))
        with self.replica.active(training=True), self._autocast():
            run_as(client, lambda: self._forward(*self.data.training(0, 0, 1)))

    def _evaluating(self, params: Vector, function: Callable[..., Any], *arguments: Any) -> Any:
        client = self.load(params, Client())
        with self.replica.active(training=False), self._autocast(), torch.set_grad_enabled(self.evaluates_with_grad):
            return run_as(client, function, *arguments)

    def inspect_outputs(self, params: Vector, batches: Batches) -> tuple[int, int]:
        """Sets `kind`. Returns the width of a prediction, and how many a sample has."""
        if not (self.compares_outputs or self._task.outputs):
            return 0, 1
        try:
            outputs, targets = self._evaluating(params, lambda: self._outputs(next(iter(batches))))
        except Exception:
            # Batches that only the user's `evaluate` and `fit` read need no particular form.
            if self._task.evaluate and not self._task.outputs:
                return 0, 1
            raise
        self.kind = kind_of(self._loss, outputs, targets)
        if not self.kind:
            return 0, 1
        width = predictions(self.kind, self._loss, outputs, targets)[0].shape[1]
        return width, targets[0].numel() if self.kind == "classes" else 1

    def evaluate(self, params: Vector, client: int | None, on_validation: bool, with_outputs: bool) -> Any:
        """The metrics, the number of samples, and the predictions with their targets."""
        batches = self.data.evaluation(client, on_validation)
        kept: list[tuple[Tensor, Tensor]] | None = [] if with_outputs and self.kind else None
        metrics = self.score(params, batches, kept)
        return metrics, sum(batches.sizes), tuple(map(flatten, zip(*kept, strict=True))) if kept else None

    def score(self, params: Vector, batches: Batches, kept: list[Any] | None = None) -> dict[str, float]:
        if not self._task.evaluate:
            return dict(self._evaluating(params, self._means, batches, kept))
        metrics = _numbers(
            self._evaluating(params, self._task.evaluate, self.replica.module, Loader(batches)), "evaluate"
        )
        if "loss" not in metrics:
            raise ValueError(f"`evaluate` must return a `loss`, found only {list(metrics)}")
        if kept is not None:
            self._evaluating(
                params, kept.extend, (predictions(self.kind, self._loss, *self._outputs(one)) for one in batches)
            )
        return metrics

    def _means(self, batches: Batches, kept: list[Any] | None) -> dict[str, float]:
        terms: dict[str, list[tuple[float, int]]] = {}
        for batch, size in zip(batches, batches.sizes):
            value, pair = self._forward(batch)
            loss = float(torch.as_tensor(value).detach())
            weighted = {"loss": (loss, size)}
            if self.kind:
                rows, targets = predictions(self.kind, self._loss, *(pair or self._outputs(batch)))
                if kept is not None:
                    kept.append((rows, targets))
                if self.kind != "numbers":
                    # Ignored targets count for neither figure.
                    accuracy = float((rows.argmax(1) == targets).cpu().double().mean())
                    weighted = {"loss": (loss, len(rows)), "accuracy": (accuracy, len(rows))}
            if self._task.metrics:
                own = _numbers(self._task.metrics(self.replica.module, batch), "metrics")
                weighted.update({name: (value, size) for name, value in own.items()})
            for name, term in weighted.items():
                terms.setdefault(name, []).extend([term] if term[1] else [])
        return {name: sum(v * n for v, n in own) / max(1, sum(n for _, n in own)) for name, own in terms.items()}
