"""The model behind `hcddl.torch.model`: a module as one layer of the engine, trained on the engine's datasets."""

from __future__ import annotations

import copy
import itertools
import math
import threading
import warnings
from collections.abc import Callable, Sequence
from typing import Any

import numpy as np
import torch
from torch import Tensor, nn

from ._errors import HcddlWarning
from ._extend import Model
from ._jobs import Workers, seeded
from ._state import Vector
from ._torch_cost import Kernel
from ._torch_replica import Replica, build, cast, flatten, use_threads
from ._torch_step import Trial

_LOSSES = {
    nn.CrossEntropyLoss: "cross_entropy",
    nn.NLLLoss: "nll",
    nn.BCELoss: "binary_cross_entropy",
    nn.MSELoss: "mean_squared",
}
_LOSS_DEFAULTS = {"reduction": "mean", "ignore_index": -100, "label_smoothing": 0.0}


def loss_name(loss: Any) -> str:
    for kind, name in _LOSSES.items():
        if loss == name or isinstance(loss, kind) or type(loss).__name__ == kind.__name__:
            return name
    raise ValueError(
        f"expected a loss of {', '.join(kind.__name__ for kind in _LOSSES)} or its name in a scenario, found {loss!r}; "
        "`hcddl.torch.learner` takes any loss"
    )


def _is_built_in(loss: Any) -> bool:
    has_defaults = all(getattr(loss, option, value) == value for option, value in _LOSS_DEFAULTS.items())
    return isinstance(loss, str) or (type(loss) in _LOSSES and has_defaults and getattr(loss, "weight", None) is None)


class _Passes:
    """What runs in a worker."""

    def __init__(self, replica: Replica, shape: dict[str, Any], criterion: Any, threads: int) -> None:
        self._replica, self._criterion, self._threads, self._outputs = replica, criterion, threads, shape["outputs"]
        image = tuple(shape.get("image", ()))
        self._image = image[2:] if image[:2] == (1, 1) else image
        self._pending: list[Tensor] = []
        self._frozen = [name for name in replica.parameters if name not in replica.trainable]

    def __getstate__(self) -> dict[str, Any]:
        return {**vars(self), "_pending": []}

    def __call__(self, method: str, *arguments: Any) -> Any:
        use_threads(self._threads)
        return getattr(self, method)(*arguments)

    def example(self, batch: int) -> Tensor:
        return torch.rand(batch, *self._image) if self._image else torch.zeros(batch, dtype=torch.long)

    def forward(self, params: Vector, x: Vector, batch: int, training: bool) -> Vector:
        # A copy has PyTorch's alignment, on which the last bits may depend.
        samples = torch.from_numpy(x).clone()
        self._replica.load(params)
        with self._replica.active(training) as module:
            outputs: Tensor = module(samples.view(batch, *self._image) if self._image else samples.long())
            self._pending = [outputs, *(buffer.clone() for buffer in self._replica.buffer_values())]
            if unfrozen := [name for name in self._frozen if self._replica.parameters[name].requires_grad]:
                raise ValueError(f"the frozen parameter `{unfrozen[0]}` cannot be unfrozen later; build it trainable")
        return outputs.detach().float().numpy().copy()

    def backward(self, dy: Vector) -> Vector:
        (outputs, *buffers), self._pending = self._pending, []
        with self._replica.active(training=True):
            # An explicit output gradient would make PyTorch import SymPy, which takes a second in each process.
            torch.autograd.backward((outputs * torch.from_numpy(dy).view_as(outputs)).sum())
            return flatten([*self._replica.gradients(), *buffers])

    def loss(self, values: Vector, wanted: Any) -> tuple[float, Vector]:
        outputs = torch.from_numpy(values).view(-1, self._outputs).requires_grad_()
        if wanted.dtype.kind == "f":
            targets = torch.from_numpy(wanted).view_as(outputs)
        else:
            targets = torch.from_numpy(wanted.astype(np.int64))
            if (targets == getattr(self._criterion, "ignore_index", -100)).all():
                return 0.0, np.zeros_like(values)
        loss = self._criterion(outputs, targets).mean()
        count = targets.numel() if getattr(self._criterion, "reduction", "") == "sum" else 1
        return loss.item() / count, flatten(torch.autograd.grad(loss, outputs))


class TorchModel(Model):
    """A module as a model of the simulator."""

    def __init__(
        self,
        make: Callable[[], nn.Module],
        loss: Any,
        flops: float | str | None,
        threads: int,
        buffers: Sequence[str] = (),
    ) -> None:
        self._make, self._flops, self._threads, self._buffers = make, flops or None, threads, buffers
        self.loss, self._criterion, self._has_custom_loss = loss_name(loss), loss, not _is_built_in(loss)
        self._trials: dict[int, Trial] = {}
        # By thread: the worker that holds the graph of its forward pass, and the seed.
        self._reserved: dict[int, tuple[Callable[..., Any], int]] = {}
        # Which values of the engine's vector are not frozen; `None` for all.
        self._trained: Any = None
        self._lacks_frozen_values = False

    def begin(self, shape: dict[str, Any]) -> None:
        if shape["sequence"]:
            raise ValueError("sequence data is not supported for PyTorch modules; use a built-in model")
        with seeded(0):
            use_threads(self._threads)
            replica = self._replica = Replica(build(self._make, 0))
            self._passes = _Passes(replica, shape, self._criterion, self._threads)
            found = self._passes.forward(replica.first(), self._passes.example(1).numpy(), 1, False).shape
            if found != (1, shape["outputs"]):
                raise ValueError(f"expected outputs of the shape (1, {shape['outputs']}) for one sample, found {found}")
            trial, name = self._trial(2), type(replica.module).__name__
            self.flops = trial.forward_flops(self._flops, name)
        remedy = "register it as a buffer, or use `fit=` of `hcddl.torch.learner`"
        lost = [f"in-place changes of `{key}` are lost after each step; {remedy}" for key in trial.changed_parameters]
        for message in trial.cost_warnings(self._flops, name) + self._counter_warnings(trial) + lost:
            warnings.warn(message, HcddlWarning, stacklevel=1)
        replica.changing = trial.changed_buffers | replica.known_buffers(self._buffers)
        replica.select([*replica.parameters, *filter(self._is_in_model, replica.buffers)])
        self.tensors = [(name, list(replica.tensors[name].shape), name in replica.buffers) for name in replica.names]
        self._fixed_tensors = [name not in replica.trainable and name not in replica.changing for name in replica.names]
        self._mixes_samples = any(
            isinstance(part, nn.modules.batchnorm._BatchNorm) for part in replica.module.modules()
        )
        # The mean divides by the batch's class weights, so they would cancel in the per-sample gradients of DP-SGD.
        if self.loss in ("cross_entropy", "nll") and getattr(self._criterion, "weight", None) is not None:
            self._mixes_samples |= getattr(self._criterion, "reduction", "") == "mean"
        self._workers = Workers(self._passes, fork=self._threads == 1)

    def _is_in_model(self, buffer: str) -> bool:
        # Stored models have the float buffers, so counters are added only on request.
        return self._replica.buffers[buffer].is_floating_point() or buffer in self._buffers

    def _counter_warnings(self, trial: Trial) -> list[str]:
        messages = []
        for name in sorted(trial.changed_buffers):
            layer, _, key = name.rpartition(".")
            has_momentum = getattr(self._replica.module.get_submodule(layer), "momentum", None) is not None
            if not self._is_in_model(name) and not (key == "num_batches_tracked" and has_momentum):
                messages.append(f"the buffer `{name}` is reset in every step; pass `buffers={[name]}` to keep it")
        return messages

    def _trial(self, batch: int) -> Trial:
        # Another run of a study may be between its forward and backward pass, so the trial needs its own vector.
        replica, passes = copy.copy(self._replica), self._passes
        replica.select(replica.names)

        def prepare() -> Tensor:
            replica.load(replica.first())
            return passes.example(batch)

        if batch not in self._trials:
            with seeded(0):
                self._trials[batch] = Trial(replica, prepare, lambda x: replica.module(x).sum().backward(), batch)
            # Frees the trial's vector.
            replica.select(replica.names)
        return self._trials[batch]

    def _count_kernels(self, batch: int) -> list[Kernel]:
        if self._flops:
            return []
        # Batch normalisation needs two samples, and large batches cost in proportion.
        counted = min(max(batch, 2), 64)
        return [kernel._replace(times=kernel.times * batch / counted) for kernel in self._trial(counted).kernels]

    def _freeze(self, frozen: list[bool]) -> float:
        """Takes tensors out of training. Returns the factor on the cost that `_count_kernels` does not include."""
        replica, before = self._replica, self._trial(2).flops
        replica.frozen = set(itertools.compress(replica.names, frozen))
        with seeded(0):
            replica.overrides = {name: replica.tensors[name].detach() for name in replica.frozen}
        replica.select([name for name in replica.names if name not in replica.frozen])
        self._trained = ~np.repeat(frozen, [math.prod(shape) for _, shape, _ in self.tensors])
        self._lacks_frozen_values = True
        self._trials.clear()
        return self._trial(2).flops / before if self._flops else 1.0

    def _take_frozen_values(self, params: Vector) -> None:
        """They come from the engine, and are stored before the first worker starts."""
        pieces = torch.from_numpy(params).split_with_sizes([math.prod(shape) for _, shape, _ in self.tensors])
        with seeded(0):
            for (name, shape, _), piece in zip(self.tensors, pieces):
                if self._lacks_frozen_values and name in self._replica.frozen:
                    self._replica.overrides[name] = cast(piece.view(shape), self._replica.tensors[name])
            self._lacks_frozen_values = False

    def first(self, seed: int) -> Vector:
        with seeded(seed):
            tensors = Replica(build(self._make, seed)).tensors
            return flatten(tensors[name] for name, _, _ in self.tensors)

    def forward(self, params: Vector, x: Vector, batch: int, steps: int, training: int | None) -> Any:
        if self._lacks_frozen_values:
            self._take_frozen_values(params)
        if self._trained is not None:
            params = params[self._trained]
        self._release()
        if training is None:
            return self._workers.call(0, "forward", params, x, batch, False)
        self._reserved[threading.get_ident()] = self._workers.acquire(), training
        return self._call("forward", params, x, batch, True)

    def _call(self, *arguments: Any) -> Any:
        worker, seed = self._reserved.get(threading.get_ident(), (self._workers.call, 0))
        try:
            return worker(seed, *arguments)
        except BaseException:
            self._release()
            raise

    def _release(self) -> None:
        if reserved := self._reserved.pop(threading.get_ident(), None):
            self._workers.release(reserved[0])

    def _apply_loss(self, outputs: Vector, targets: Any) -> Any:
        return self._call("loss", outputs, targets)

    def backward(self, dy: Vector) -> Any:
        gradient = self._call("backward", dy)
        self._release()
        if self._trained is None:
            return gradient
        whole = np.zeros(len(self._trained), np.float32)
        whole[self._trained] = gradient
        return whole
