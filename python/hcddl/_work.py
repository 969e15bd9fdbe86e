"""What a job has done, from which the simulator derives its duration."""

from __future__ import annotations

import math
from collections.abc import Iterable
from dataclasses import dataclass, field

Calls = tuple[str, tuple[int, ...], float]


@dataclass
class Work:
    """Counted kernels and virtual sleep.

    Attributes:
        calls: The number of calls, by the kind and size of the kernel.
        unknown: The operators whose cost is missing.
    """

    calls: dict[tuple[str, tuple[int, ...]], float] = field(default_factory=dict)
    steps: int = 0
    sleep_s: float = 0.0
    unknown: set[str] = field(default_factory=set)

    def add_kernels(self, kernels: Iterable[Calls], factor: float = 1.0) -> None:
        for kind, size, times in kernels:
            self.calls[kind, size] = self.calls.get((kind, size), 0.0) + times * factor

    def add(self, other: Work) -> None:
        self.add_kernels((*kernel, times) for kernel, times in other.calls.items())
        self.steps += other.steps
        self.sleep_s += other.sleep_s
        self.unknown |= other.unknown

    def per_step(self) -> tuple[list[Calls], int, float]:
        """The mean step, the number of steps and the sleep. A device chooses threads and caches by the step."""
        steps = max(self.steps, 1)
        return [(*kernel, times / steps) for kernel, times in self.calls.items()], steps, self.sleep_s


def declared_step(flops: float, batch: int, params: int) -> tuple[list[Calls], float]:
    """The kernels and the memory of a step of which only a sample's forward operations are known.

    They are those of a dense layer with as many weights, because no device trains at its peak rate.
    """
    side = max(math.isqrt(params), 64)
    rows = batch * max(1, min(round(flops / (2 * side**2)), 64))
    sizes = {"product": (rows, side, side), "product_right": (rows, side, side), "product_left": (side, side, rows)}
    times = batch * flops / (2 * rows * side**2)
    return [(kind, size, times) for kind, size in sizes.items() if times], 8.0 * params
