"""Counts the work of a whole training loop, without slowing every step down.

A loop is cut wherever it calls a model. Pieces that begin with the same model and shapes do the same work, so only a
sample of them is counted operator by operator. The result depends on this job alone.
"""

from __future__ import annotations

import collections
import contextlib
import sys
import threading
from collections.abc import Hashable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any
from unittest.mock import patch

import torch
from torch import Tensor, nn
from torch.utils._python_dispatch import _pop_mode, _push_mode

from . import _abandon
from ._patches import SharedPatches
from ._torch_cost import Counter
from ._work import Work

# A prime, so that the sample does not follow the period of a loop.
_COUNT_EVERY = 61
# Between two updates, each of so many passes may be followed by other work, as when only the last has a backward pass.
_PASSES_MAX = 4
_thread = threading.local()


@contextlib.contextmanager
def uncompiled() -> Iterator[None]:
    """Compiled code would hide its operators."""
    may_compile = "torch._dynamo" in sys.modules and hasattr(torch.compiler, "set_stance")
    with torch.compiler.set_stance("force_eager") if may_compile else contextlib.nullcontext():
        yield


def shapes(value: Any, first_dim: int = 0) -> Hashable:
    """The shapes of all tensors in a batch."""
    if isinstance(value, Tensor):
        return value.numel() if value.is_nested else value.shape[first_dim:]
    if isinstance(value, Mapping):
        value = list(value.values())
    if isinstance(value, (list, tuple)):
        return tuple(found for item in value if (found := shapes(item, first_dim)) is not None)
    return None


def _patches() -> Iterator[contextlib.AbstractContextManager[Any]]:
    plain, is_compiling = nn.Module.__call__, getattr(torch.compiler, "is_compiling", bool)

    # A global forward hook would put every layer on PyTorch's slow path.
    def call(module: nn.Module, /, *args: Any, **kwargs: Any) -> Any:
        meter = None if is_compiling() else getattr(_thread, "meter", None)
        if meter is None or not (module._parameters or module._modules):
            return plain(module, *args, **kwargs)
        _abandon.check()
        _thread.meter = None
        try:
            with meter.piece(module, (args, kwargs)):
                return plain(module, *args, **kwargs)
        finally:
            _thread.meter = meter

    yield patch.object(nn.Module, "__call__", call)
    yield uncompiled()


_patched = SharedPatches(_patches)


@dataclass
class _Pieces:
    counter: Counter = field(default_factory=Counter)
    seen: int = 0
    counted: int = 0


class Meter:
    """Measures the PyTorch code of one thread."""

    def __init__(self) -> None:
        self._rest = Counter()
        self._pieces: dict[Hashable, _Pieces] = collections.defaultdict(_Pieces, {None: _Pieces(self._rest, 1, 1)})
        self._counter: Counter | None = None
        self._passes: dict[Hashable, tuple[int, int]] = {}
        self._steps: collections.Counter[Hashable] = collections.Counter()
        self._other_modes = torch._C._len_torch_dispatch_stack()

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        with _patched:
            _thread.meter = self
            try:
                self._switch(self._rest)
                yield
            finally:
                _thread.meter = None
                self._switch(None)

    def work(self) -> Work:
        """The work so far."""
        work = Work(steps=max(self._steps.values(), default=1))
        for pieces in self._pieces.values():
            work.add_kernels(pieces.counter.kernels, pieces.seen / pieces.counted)
            work.unknown |= pieces.counter.unknown
        return work

    def piece(self, module: nn.Module, arguments: Any) -> contextlib.AbstractContextManager[Any]:
        """Begins a piece, and returns a context for the call of its model."""
        parameters = [one for one in module.parameters() if not nn.parameter.is_lazy(one)]
        is_on_top = torch._C._len_torch_dispatch_stack() == self._other_modes + (self._counter is not None)
        # A model that a backward pass calls again belongs to the current piece.
        if not parameters or not is_on_top or torch._C._current_graph_task_id() != -1:
            return contextlib.nullcontext()
        pieces = self._pieces[self._signature(module, parameters), shapes(arguments)]
        is_counted = pieces.seen % _COUNT_EVERY == 0
        pieces.seen, pieces.counted = pieces.seen + 1, pieces.counted + is_counted
        counter = pieces.counter if is_counted else None
        if torch.is_inference_mode_enabled():
            return self._only_during_call(counter)
        self._switch(counter)
        return contextlib.nullcontext()

    def _signature(self, module: nn.Module, parameters: list[nn.Parameter]) -> Hashable:
        trained = [one for one in parameters if one.requires_grad] if torch.is_grad_enabled() else []
        model: Any = type(module), sum(map(Tensor.numel, parameters)), len(trained), module.training
        version, (before, passes) = sum(one._version for one in trained), self._passes.get(model, (-1, 0))
        self._passes[model] = version, min(passes + 1, _PASSES_MAX) if trained and version == before else 0
        self._steps[model] += 1
        return model, self._passes[model][1]

    @contextlib.contextmanager
    def _only_during_call(self, counter: Counter | None) -> Iterator[None]:
        """The end of inference mode restores the dispatcher's state, so no switch may outlast it."""
        before = self._counter
        self._switch(counter)
        try:
            yield
        finally:
            self._switch(before)

    def _switch(self, counter: Counter | None) -> None:
        if self._counter is not None:
            _pop_mode()
        if counter is not None:
            _push_mode(counter)
        self._counter = counter
