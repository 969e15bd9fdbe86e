"""Calls the user's PyTorch code. A worker process holds one `Trainer`, which serves every client."""

from __future__ import annotations

import contextlib
import functools
import math
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

import torch
from torch import Tensor, nn

from . import _torch_private as private
from ._learner import Client, run_as
from ._state import Vector, from_bytes, to_bytes
from ._torch_data import Batches, Data
from ._torch_frozen import FrozenWeights
from ._torch_replica import Replica, cast, flatten, use_threads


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


def _numbers(metrics: Any, place: str) -> dict[str, float]:
    try:
        return {str(name): float(value) for name, value in metrics.items()}
    except (AttributeError, TypeError, ValueError, RuntimeError):
        raise TypeError(f"`{place}` must return a dictionary of single numbers, found {metrics!r}") from None


def _compares_outputs(loss: Callable[..., Any] | None) -> bool:
    """Whether it is one of PyTorch's losses, which take outputs and targets instead of the model and a batch."""
    if isinstance(loss, functools.partial):
        return _compares_outputs(loss.func)
    is_functional = getattr(loss, "__module__", None) == nn.functional.__name__
    return loss is None or is_functional or isinstance(loss, nn.modules.loss._Loss)


class Trainer:
    # Set once pretrained weights are loaded.
    frozen: FrozenWeights

    def __init__(self, task: Task, replica: Replica, data: Data, lr: float) -> None:
        self._task, self.replica, self.data, self._lr = task, replica, data, lr
        self.evaluates_with_grad = False
        self._device = replica.parameter_values()[0].device
        self.payloads = {name: tensor.to(self._device) for name, tensor in task.payloads.items()}
        self._loss = task.loss.to(self._device) if isinstance(task.loss, nn.Module) else task.loss

    def __call__(self, method: str, *arguments: Any) -> Any:
        use_threads(self._task.threads)
        return getattr(self, method)(*arguments)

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
    ) -> tuple[Vector, float, int, bytes]:
        """One gradient, or the model after `fit`; then the loss, the number of samples and the client's state."""
        client = self.load(params, Client(*job, from_bytes(state)))
        batches = self.data.training(job[0], first, count)
        with self.replica.active(training=True):
            loss = run_as(client, self.run, batches)
            self.frozen.check(takes_own_steps=bool(self._task.fit))
            tensors = self.replica.parameter_values() if self._task.fit else self.replica.gradients()
            values = flatten([*tensors, *self.replica.buffer_values(), *self._sent_payloads(client)])
            return values, loss, sum(batches.sizes), to_bytes(client.state)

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
        if _compares_outputs(loss) and not self._task.autocast:
            with contextlib.suppress(RuntimeError, TypeError):
                rows = private.vectorised(replica, loss or nn.functional.cross_entropy, batches)
                return private.clipped_sum(rows, replica.size, clip)
        return private.clipped_sum(
            private.one_by_one(replica, lambda one: self.run([one]), batches), replica.size, clip
        )

    def run(self, batches: Any) -> float:
        if self._task.fit:
            loss = self._task.fit(self.replica.module, batches)
            return math.nan if loss is None else float(torch.as_tensor(loss).detach())
        (batch,) = batches
        with self._autocast():
            loss = self._forward(batch, with_accuracy=False)["loss"]
        if not isinstance(loss, Tensor) or loss.numel() != 1:
            found = f"the shape {list(loss.shape)}" if isinstance(loss, Tensor) else type(loss).__name__
            raise TypeError(f"`loss` must return a tensor with one value, found {found}")
        torch.autograd.backward(loss)
        return loss.item()

    def _autocast(self) -> contextlib.AbstractContextManager[Any]:
        dtype = self._task.autocast
        return torch.autocast(self._device.type, dtype) if dtype else contextlib.nullcontext()

    def _forward(self, batch: Any, with_accuracy: bool) -> dict[str, Any]:
        module, loss = self.replica.module, self._loss
        if loss is not None and not _compares_outputs(loss):
            return {"loss": loss(module, batch)}
        if not isinstance(batch, (list, tuple)) or len(batch) != 2:
            found = f"the keys {list(batch)}" if isinstance(batch, Mapping) else f"a {type(batch).__name__}"
            raise TypeError(
                f"expected batches of (inputs, targets), found {found}; pass `loss=lambda model, batch: ...`"
            )
        outputs, targets = module(batch[0]), batch[1]
        if loss is None and targets.is_floating_point():
            raise TypeError("the default loss needs class labels, but the targets are floats; pass `loss=`")
        values = {"loss": (loss or nn.functional.cross_entropy)(outputs, targets)}
        if with_accuracy and not targets.is_floating_point() and outputs.dim() == targets.dim() + 1:
            options = loss.keywords if isinstance(loss, functools.partial) else {}
            counts = targets != options.get("ignore_index", getattr(loss, "ignore_index", -100))
            values["hits"] = (outputs.argmax(1) == targets)[counts]
        return values

    def evaluate(self, params: Vector, client: int | None) -> tuple[dict[str, float], int]:
        batches = self.data.evaluation(client)
        return self.score(params, batches), sum(batches.sizes)

    def validate(self, params: Vector) -> tuple[dict[str, float], int]:
        batches = self.data.validation()
        return self.score(params, batches), sum(batches.sizes)

    def score(self, params: Vector, batches: Batches) -> dict[str, float]:
        client = self.load(params, Client())
        with (
            self.replica.active(training=False) as module,
            self._autocast(),
            torch.set_grad_enabled(self.evaluates_with_grad),
        ):
            if not self._task.evaluate:
                return dict(run_as(client, self._means, batches))
            metrics = _numbers(run_as(client, self._task.evaluate, module, batches), "evaluate")
        if "loss" not in metrics:
            raise ValueError(f"`evaluate` must return a `loss`, found only {list(metrics)}")
        return metrics

    def _means(self, batches: Batches) -> dict[str, float]:
        terms: dict[str, list[tuple[float, int]]] = {}
        for batch, size in zip(batches, batches.sizes):
            values = self._forward(batch, with_accuracy=True)
            loss = float(torch.as_tensor(values["loss"]).detach())
            weighted = {"loss": (loss, size)}
            if (hits := values.get("hits")) is not None:
                # Ignored targets count for neither figure.
                weighted = {
                    "loss": (loss, len(hits)),
                    "accuracy": (float(hits.cpu().double().mean()), len(hits)),
                }
            if self._task.metrics:
                own = _numbers(self._task.metrics(self.replica.module, batch), "metrics")
                weighted.update({name: (value, size) for name, value in own.items()})
            for name, term in weighted.items():
                terms.setdefault(name, []).extend([term] if term[1] else [])
        return {name: sum(v * n for v, n in own) / max(1, sum(n for _, n in own)) for name, own in terms.items()}
