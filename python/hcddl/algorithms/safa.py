"""SAFA: *a Semi-Asynchronous Protocol for Fast Federated Learning with Low Overhead* (IEEE Transactions on Computers 2021).

A round also ends when no client is left to wait for. A deadline that passes without any update starts again, where the
paper counts an empty round.
"""

import math

from hcddl import Event, Policy, Server, Update, Verdict, Weights, average
from hcddl.algorithms import options


class Safa(Policy):
    """Rounds that end at a quota, and average a cached model of every client (SAFA)."""

    # A client that is always slower than `tolerance` rounds never finishes a job.
    selects_clients = True

    def __init__(self, quota: int | None = None, tolerance: int = 5, deadline_s: float | None = None) -> None:
        options.counts(quota=quota)
        options.not_negative(tolerance=tolerance)
        options.positive(deadline_s=deadline_s)
        self.quota, self.tolerance, self.deadline_s = quota, tolerance, deadline_s
        self.picked: list[int] = []
        self.outdated: list[int] = []
        self.cache: dict[int, Weights] = {}

    def on(self, event: Event, server: Server) -> Verdict:
        children, pending = server.children, server.pending
        if event.kind in ("start", "folded"):
            self.outdated = [c.id for c in children if c.busy and server.version - c.holds > self.tolerance]
            return Verdict(cancel=self.outdated, reply=server.free() + self.outdated, timer=self.deadline_s)
        if pending and not pending[-1].current:
            return Verdict(drop={pending[-1].id: "stale"})
        quota = self.quota or math.ceil(len(children) / 3)
        is_full = sum(update.child not in self.picked for update in pending) >= quota
        if pending and (is_full or event.kind == "timer" or not server.busy()):
            self.picked = sorted((update.child for update in pending), key=lambda child: child in self.picked)[:quota]
            return Verdict(fold=[update.id for update in pending], timer=False)
        idle = set(server.free()) - {update.child for update in pending}
        return Verdict(reply=idle, timer=self.deadline_s if event.kind == "timer" else None)

    def rule(self, model: Weights, updates: list[Update]) -> Weights:
        sizes = {child.id: child.dataset_size for child in self.server.children}
        arrived = {update.child: update.model for update in updates}
        self.cache = dict.fromkeys(sizes, model) | self.cache | dict.fromkeys(self.outdated, model)
        self.cache |= {child: own for child, own in arrived.items() if child in self.picked}
        mean = average(self.cache.values(), sizes.values())
        self.cache |= arrived
        return mean
