"""ASO-Fed: *Asynchronous Online Federated Learning for Edge Devices with Non-IID Data* (IEEE BigData 2020).

The reweighting of the first layer and the growing datasets are left out. The server applies the step multiplier, from
the durations that it has measured in seconds.
"""

import math

from hcddl import Buffered, ClientJob, Update, Weights
from hcddl.algorithms import options


class AsoFed(Buffered):
    """Asynchronous updates that each client balances against its past ones (ASO-Fed)."""

    def __init__(self, prox: float = 0.1, beta: float = 0.5, concurrency: int | None = None) -> None:
        super().__init__(1, concurrency)
        options.not_negative(prox=prox)
        options.decays(beta=beta)
        self.prox, self.beta, self.corrects_steps = prox, beta, prox > 0
        self.history: dict[int, tuple[float, int]] = {}

    def client(self, job: ClientJob) -> Weights:
        memory, previous = job.state.get("memory", 0), job.state.get("step", 0)
        step = job.model - job.train(prox=self.prox)
        job.state.update(memory=self.beta * memory + (1 - self.beta) * previous, step=step)
        balanced: Weights = step - previous + memory
        return job.model - balanced

    def rule(self, model: Weights, updates: list[Update]) -> Weights:
        (update,) = updates
        seconds, jobs = self.history.get(update.child, (0.0, 0))
        self.history[update.child] = seconds + update.duration, jobs + 1
        multiplier = max(1, math.log(seconds / jobs)) if seconds else 1
        share = update.dataset_size / sum(child.dataset_size for child in self.server.children)
        return model + multiplier * share * update.delta
