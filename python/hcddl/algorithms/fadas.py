"""FADAS: *Towards Federated Adaptive Asynchronous Optimization* (ICML 2024).

This is the paper's delay-adaptive form: above `threshold`, the rate is divided by the buffer's largest staleness.
"""

from typing import Any

import numpy as np

from hcddl import Buffered, Update, Weights, average
from hcddl.algorithms import options


class Fadas(Buffered):
    """A buffer with AMSGrad at the server, and a smaller rate after long delays (FADAS)."""

    m: Any = 0
    v: Any = 0
    peak: Any = 0

    def __init__(
        self,
        size: int | None = None,
        rate: float = 0.03,
        beta1: float = 0.9,
        beta2: float = 0.99,
        eps: float = 1e-4,
        threshold: int = 2,
        concurrency: int | None = None,
    ) -> None:
        super().__init__(size, concurrency)
        options.positive(rate=rate, eps=eps)
        options.decays(beta1=beta1, beta2=beta2)
        options.not_negative(threshold=threshold)
        self.rate, self.beta1, self.beta2, self.eps, self.threshold = rate, beta1, beta2, eps, threshold

    def rule(self, model: Weights, updates: list[Update]) -> Weights:
        delta = average(update.delta for update in updates)
        self.m = self.beta1 * self.m + (1 - self.beta1) * delta
        self.v = self.beta2 * self.v + (1 - self.beta2) * delta * delta
        self.peak = np.maximum(self.peak, self.v)
        staleness = max(update.staleness for update in updates)
        rate = self.rate / staleness if staleness > self.threshold else self.rate
        step: Weights = rate * self.m / (np.sqrt(self.peak) + self.eps)
        return model + step
