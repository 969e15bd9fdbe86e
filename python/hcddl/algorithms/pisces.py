"""Pisces: *Efficient Federated Learning via Guided Asynchronous Training* (SoCC 2022).

A client's utility uses its mean training loss, where the paper takes the root mean square of its samples' losses. The
exclusion of outliers is left out.
"""

import math

from hcddl import Event, Policy, Server, Verdict
from hcddl.algorithms import options


class Pisces(Policy):
    """Asynchronous training of the most useful clients, at a pace that bounds staleness (Pisces)."""

    update, fold, selects_clients = "delta", "weighted", True

    def __init__(self, concurrency: int | None = None, bound: float = 2, beta: float = 0.5) -> None:
        options.counts(concurrency=concurrency)
        options.positive(bound=bound)
        options.not_negative(beta=beta)
        self.concurrency, self.bound, self.beta, self.committed = concurrency, bound, beta, 0.0
        self.durations: dict[int, float] = {}
        self.quality: dict[int, float] = {}
        self.staleness: dict[int, list[int]] = {}

    def after_restart(self, state: str) -> None:
        self.load(state)

    def discount(self, child: int) -> float:
        recent = self.staleness.get(child, [0])
        return math.pow(1 + sum(recent) / len(recent), -self.beta)

    def on(self, event: Event, server: Server) -> Verdict:
        busy = [child.id for child in server.children if child.busy]
        if event.kind == "update":
            update = server.pending[-1]
            self.durations[update.child] = update.duration
            self.quality[update.child] = update.dataset_size * update.metrics.get("loss", 1)
            self.staleness[update.child] = [*self.staleness.get(update.child, [])[-4:], update.staleness]
            longest = max((self.durations.get(child, 0) for child in busy), default=0)
            if not longest or server.now - self.committed > longest / self.bound:
                self.committed = server.now
                return Verdict(fold={update.id: self.discount(update.child) for update in server.pending})
        ranked = sorted(server.free(), key=lambda child: -self.quality.get(child, math.inf) * self.discount(child))
        return Verdict(reply=ranked[: max((self.concurrency or math.ceil(len(server.children) / 2)) - len(busy), 0)])
