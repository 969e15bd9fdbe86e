"""FedAC: *Efficient Asynchronous Federated Learning with Prospective Momentum Aggregation and Fine-Grained Correction*
(AAAI 2024).

An update's weight is at least 0.1 before the weights are normalised, so that their sum cannot vanish. The correction
applies to every local step, as in SCAFFOLD.
"""

from typing import Any

import numpy as np

from hcddl import Buffered, ClientJob, Job, Update, Weights, average
from hcddl.algorithms import options


class FedAC(Buffered):
    """A buffer with control variates, weights by direction and look-ahead momentum (FedAC)."""

    m: Any = 0
    v: Any = 0
    c: Any = 0

    def __init__(
        self,
        size: int | None = None,
        rate: float = 0.02,
        beta1: float = 0.6,
        beta2: float = 0.9,
        eps: float = 1e-4,
        concurrency: int | None = None,
    ) -> None:
        super().__init__(size, concurrency)
        options.positive(rate=rate, eps=eps)
        options.decays(beta1=beta1, beta2=beta2)
        self.rate, self.beta1, self.beta2, self.eps = rate, beta1, beta2, eps

    def job(self, child: int) -> Job:
        return Job(c=self.c)

    def client(self, job: ClientJob) -> tuple[Weights, dict[str, Any]]:
        before = job.state.get("c", 0)
        shift = job.extra["c"] - before
        trained = job.train(shift=shift)
        job.state["c"] = (job.model - trained) / (job.steps * job.lr) - shift
        return trained, {"dc": job.state["c"] - before}

    def rule(self, model: Weights, updates: list[Update]) -> Weights:
        weights = [max((model - update.start).cosine(update.delta), 0.1) for update in updates]
        delta = average((update.delta for update in updates), weights)
        self.c += average((update.extra["dc"] for update in updates), weights)
        self.m = self.beta1 * self.m + (1 - self.beta1) * delta
        self.v = self.beta2 * self.v + (1 - self.beta2) * delta * delta
        ahead = self.beta1 * self.m + (1 - self.beta1) * delta
        step: Weights = self.rate * ahead / (np.sqrt(self.v) + self.eps)
        return model + step
