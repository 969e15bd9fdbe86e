"""What a job has done, from which the simulator derives its duration."""

from __future__ import annotations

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
