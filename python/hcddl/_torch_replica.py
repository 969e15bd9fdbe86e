"""Runs a user's module on a client's weights without copying or changing it.

A job swaps its tensors in and out again. So frozen weights exist once, and hooks, closures and tied weights keep
working. Callers hold the lock of `_jobs.seeded`, or are alone in a worker process.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterable, Iterator
from typing import Any

import torch
from torch import Tensor, nn

from ._jobs import seeded
from ._state import Vector


def use_threads(threads: int) -> None:
    if torch.get_num_threads() != threads:
        torch.set_num_threads(threads)


def build(make: Callable[[], Any], seed: int) -> nn.Module:
    with seeded(seed):
        module = make()
    if not isinstance(module, nn.Module):
        raise TypeError(f"expected a torch.nn.Module, found {type(module).__name__}")
    return module


def flatten(tensors: Iterable[Tensor]) -> Vector:
    with torch.no_grad():
        return torch.cat([tensor.reshape(-1).float() for tensor in tensors]).cpu().numpy()


def aliases(module: nn.Module) -> dict[str, str]:
    """Maps every name of a tensor to its first one; tied tensors have several."""
    first: dict[int, str] = {}
    named = [*module.named_parameters(remove_duplicate=False), *module.named_buffers(remove_duplicate=False)]
    return {name: first.setdefault(id(tensor), name) for name, tensor in named}


def cast(values: Tensor, like: Tensor) -> Tensor:
    """A copy with another tensor's type. Averaged counters are rounded."""
    if values.is_floating_point() and not like.is_floating_point():
        values = values.round()
    return values.to(like.device, like.dtype, copy=True)


class Replica:
    """A module, and the tensors that stand in for its own during a job.

    Attributes:
        overrides: Values that replace the module's, by name.
        frozen: Parameters that get no gradient, whatever the module says.
        changing: Buffers that training changes.
    """

    def __init__(self, module: nn.Module) -> None:
        self.module = module
        self.parameters, self.buffers = dict(module.named_parameters()), dict(module.named_buffers())
        self.tensors: dict[str, Tensor] = {**self.parameters, **self.buffers}
        self.trainable = [name for name, parameter in self.parameters.items() if parameter.requires_grad]
        self._check()
        self.overrides: dict[str, Tensor] = {}
        self.frozen: set[str] = set()
        self._mode: bool | None = None
        self.changing = set(self.buffers)
        self._parts = dict(module.named_modules())
        self._slots = [
            (name, module.get_submodule(alias.rpartition(".")[0]), alias.rpartition(".")[2])
            for alias, name in aliases(module).items()
            if name in self.buffers
        ]
        self.select(self.trainable)

    def _check(self) -> None:
        if not self.trainable:
            raise ValueError("no parameter of the module has `requires_grad`, so nothing can be trained")
        for name in self.trainable:
            if nn.parameter.is_lazy(self.tensors[name]):
                raise ValueError(f"the parameter `{name}` has no shape yet; call the lazy module on one batch first")
            if self.tensors[name].is_complex():
                raise ValueError(f"the parameter `{name}` is complex; store it with `torch.view_as_real`")

    def __getstate__(self) -> dict[str, Any]:
        # Pickling would separate the views from their vector.
        return {**vars(self), "_flat": None, "_views": {}, "_loaded": {}}

    def select(self, names: list[str]) -> None:
        """Chooses the tensors of the flat vector."""
        self.names = names
        self.size = sum(self.tensors[name].numel() for name in names)
        self._flat: Tensor | None = None
        self._loaded: dict[str, Tensor] = {}
        self._modes: dict[bool, list[bool]] = {}

    def initial(self, name: str) -> Tensor:
        return self.overrides.get(name, self.tensors[name])

    def first(self) -> Vector:
        return flatten(map(self.initial, self.names))

    def load(self, values: Vector) -> None:
        """Sets the weights that `active` swaps in."""
        if self._flat is None:
            self._flat = torch.empty(self.size, dtype=torch.float32, device=self.tensors[self.names[0]].device)
            pieces = self._flat.split_with_sizes([self.tensors[name].numel() for name in self.names])
            self._views = {name: piece.view_as(self.tensors[name]) for name, piece in zip(self.names, pieces)}
        self._flat.copy_(torch.from_numpy(values))
        self._loaded = {**self.overrides, **self._views}
        for name, view in self._views.items():
            if name in self.buffers or self.tensors[name].dtype != torch.float32:
                self._loaded[name] = cast(view, self.tensors[name])
        for name in self.changing.difference(self._views):
            self._loaded[name] = self.initial(name).clone()

    @contextlib.contextmanager
    def active(self, training: bool) -> Iterator[nn.Module]:
        modes = [part.training for part in self._parts.values()]
        self._set_mode(training)
        swapped = {name: self.parameters[name] for name in self._loaded if name in self.parameters}
        saved = [(param, param.data, param.grad, param.requires_grad) for param in swapped.values()]
        buffers = {name: self._loaded.get(name, buffer) for name, buffer in self.buffers.items()}
        self._versions = {name: (buffer, buffer._version) for name, buffer in buffers.items()}
        try:
            for name, param in swapped.items():
                param.data, param.grad = self._loaded[name], None
                if name in self.frozen:
                    param.requires_grad = False
            for name, part, key in self._slots:
                part._buffers[key] = buffers[name]
            with torch.set_grad_enabled(training):
                yield self.module
            self._forget_caches()
            if unexpected := sorted(self._written() - self.changing):
                raise ValueError(
                    f"the buffer `{unexpected[0]}` changed, although it was constant in the first step; "
                    f"pass `buffers={unexpected}` to send it with the model"
                )
        finally:
            self._put_modes(modes)
            for param, *before in saved:
                param.data, param.grad, param.requires_grad = before  # type: ignore[assignment]
            for name, part, key in self._slots:
                part._buffers[key] = self.buffers[name]

    def _put_modes(self, modes: list[bool]) -> None:
        for part, mode in zip(self._parts.values(), modes, strict=True):
            if part.training != mode:
                part.training = mode

    def _set_mode(self, training: bool) -> None:
        # `train()` takes as long as the forward pass of a small network.
        is_last, self._mode = self._mode == training, training
        if is_last and training in self._modes:
            self._put_modes(self._modes[training])
            return
        self.module.train(training)
        # Frozen statistics cannot follow the data, so training must normalise with them as evaluation does.
        for name, part in self._parts.items():
            if {f"{name}.running_mean", f"{name}.running_var"} <= self.frozen:
                part.eval()
        self._modes[training] = [part.training for part in self._parts.values()]

    def _forget_caches(self) -> None:
        """A non-persistent buffer that changes its shape is a cache, such as a table of positions. It stays local."""
        for name, part, key in self._slots:
            is_resized = (
                key in part._non_persistent_buffers_set and getattr(part, key).shape != self.tensors[name].shape
            )
            if is_resized and name not in self._views:
                self.buffers.pop(name, None)
        self._slots[:] = [slot for slot in self._slots if slot[0] in self.buffers]

    def _written(self) -> set[str]:
        names = set()
        for name, part, key in self._slots:
            before, version = self._versions[name]
            if getattr(part, key) is not before or before._version != version:
                names.add(name)
        return names

    def changed_buffers(self) -> set[str]:
        """While active: the buffers that this step has changed, and the statistics of layers that it may have skipped."""
        self._forget_caches()
        names = self._written()
        for name, part, key in self._slots:
            now, before = getattr(part, key), self.initial(name)
            # Writes through `.data` leave the version as it is.
            differs = now.shape == before.shape and not (now.is_sparse or torch.equal(now, before))
            if differs or (part.training and getattr(part, "track_running_stats", False)):
                names.add(name)
        return names

    def known_buffers(self, names: Iterable[str]) -> set[str]:
        if unknown := sorted(set(names) - set(self.buffers)):
            raise ValueError(f"`buffers`: the module has no buffer `{unknown[0]}`; it has {list(self.buffers)}")
        return set(names)

    def buffer_values(self) -> list[Tensor]:
        """While active: the buffers of the flat vector, which follow its parameters."""
        current = {name: getattr(part, key) for name, part, key in self._slots if name in self._views}
        for name, buffer in current.items():
            if buffer.shape != self.buffers[name].shape:
                raise ValueError(f"the buffer `{name}` changes its shape; register a cache with `persistent=False`")
        return [current[name] for name in self.names if name in current]

    def parameter_values(self) -> list[Tensor]:
        return [self.parameters[name] for name in self.names if name in self.parameters]

    def gradients(self) -> list[Tensor]:
        return [torch.zeros_like(p) if p.grad is None else p.grad.to_dense() for p in self.parameter_values()]
