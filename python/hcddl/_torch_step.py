"""A trial step before a run, which shows what training costs and which buffers it changes."""

from __future__ import annotations

import math
from collections.abc import Callable
from dataclasses import dataclass
from numbers import Real
from typing import Any

from torch.overrides import TorchFunctionMode

from ._cost import measured_flops
from ._jobs import seed_of
from ._torch_cost import Counter, Kernel
from ._torch_meter import uncompiled
from ._torch_replica import Replica


def check_flops(flops: object) -> None:
    if flops not in (None, "measure") and not (isinstance(flops, Real) and 0 <= float(flops) < math.inf):
        raise ValueError(f'`flops`: expected a non-negative number or "measure", found {flops!r}')


class _NumpyWatch(TorchFunctionMode):
    """Notices values that leave PyTorch: the work on them cannot be counted."""

    is_used = False

    def __torch_function__(self, func: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        self.is_used |= getattr(func, "__name__", "") in ("numpy", "__array__")
        return func(*args, **(kwargs or {}))


@dataclass
class Trial:
    """Counts a step of a replica. `step` gets the result of `prepare`, which loads the weights and is not counted."""

    replica: Replica
    prepare: Callable[[], Any]
    step: Callable[[Any], object]
    samples: int

    def __post_init__(self) -> None:
        counter, watch, given = Counter(), _NumpyWatch(), self.prepare()
        versions = {name: param._version for name, param in self.replica.parameters.items()}
        with self.replica.active(training=True):
            with uncompiled(), counter, watch:
                self.step(given)
            self.changed_buffers = self.replica.changed_buffers()
            self.changed_parameters = [
                name for name, param in self.replica.parameters.items() if param._version != versions[name]
            ]
        self.kernels: list[Kernel] = counter.kernels
        self.flops = counter.flops
        # Roughly every activation passes through one elementwise kernel.
        self.activation_bytes = 4 * sum(kernel.flops for kernel in self.kernels if len(kernel.size) == 1)
        self._unknown = sorted(counter.unknown) + ["code in NumPy"] * watch.is_used

    def forward_flops(self, given: float | str | None, name: str) -> float:
        """The operations of one sample's forward pass, which the simulator takes for a third of its step."""
        if given is None:
            return self.flops / self.samples / 3
        if given != "measure":
            return float(given)
        # Another model or batch size is measured anew.
        key = f"{name}-{seed_of(repr(self.kernels), *self._unknown):016x}"
        return measured_flops(key, self._repeat) / self.samples / 3

    def _repeat(self) -> None:
        given = self.prepare()
        with self.replica.active(training=True):
            self.step(given)

    def cost_warnings(self, given: float | str | None, name: str) -> list[str]:
        message = (
            f"the cost of {', '.join(self._unknown)} in `{name}` is unknown, so virtual times are too short; pass "
            '`flops="measure"` to time a step once and store the result, or the operations of a sample\'s forward pass'
        )
        return [message] if self._unknown and given is None else []
