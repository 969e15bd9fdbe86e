"""CA²FL: *Tackling the Data Heterogeneity in Asynchronous Federated Learning with Cached Update Calibration* (ICLR 2024).

A fast client may be in one buffer twice. Both of its updates are then compared with the cache of the last commit.
"""

from typing import Any

from hcddl import Buffered, Update, Weights, average
from hcddl.algorithms import options


class Ca2fl(Buffered):
    """A buffer whose mean is calibrated with every client's cached update (CA²FL)."""

    def __init__(self, size: int | None = None, rate: float = 0.5, concurrency: int | None = None) -> None:
        super().__init__(size, concurrency)
        options.positive(rate=rate)
        self.rate = rate
        self.cache: dict[int, Weights] = {}
        self.total: Any = 0

    def rule(self, model: Weights, updates: list[Update]) -> Weights:
        news = average(update.delta - self.cache.get(update.child, 0) for update in updates)
        step: Weights = news + self.total / len(self.server.children)
        for update in updates:
            delta = update.delta
            self.total += delta - self.cache.get(update.child, 0)
            self.cache[update.child] = delta
        return model + self.rate * step
