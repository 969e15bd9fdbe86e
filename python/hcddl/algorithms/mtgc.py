"""MTGC: *Hierarchical Federated Learning with Multi-Timescale Gradient Correction* (NeurIPS 2024).

Name it at every tier of a tree. Corrections start at zero, and a client's starts at zero again with each global round. Each
server keeps the corrections of its clients and sends them with the model, so a download is twice as large as FedAvg's.
"""

import math
from typing import Any

from hcddl import ClientJob, Event, Job, Rounds, Server, Update, Verdict, Weights, average
from hcddl.algorithms import options


class Mtgc(Rounds):
    """Rounds at every tier, with corrections for the drift of clients and of groups (MTGC)."""

    decides_pushes = True

    def __init__(self, group_rounds: int = 3) -> None:
        options.counts(group_rounds=group_rounds)
        self.group_rounds, self.left = group_rounds, 0
        # The sum of the learning rates since the parent's model, which turns a change into a gradient.
        self.reach = 0.0
        self.corrections: dict[int, Weights] = {}

    def job(self, child: int) -> Job:
        return Job(shift=self.server.extra.get("shift", 0) + self.corrections.get(child, 0))

    def client(self, job: ClientJob) -> tuple[Weights, dict[str, Any]]:
        trained = job.train(shift=job.extra["shift"])
        return trained, {"reach": job.steps * job.lr}

    def on(self, event: Event, server: Server) -> Verdict | None:
        self.left = {"start": 0, "parent": self.group_rounds, "folded": self.left - 1}.get(event.kind, self.left)
        if event.kind == "parent":
            self.reach, self.corrections = 0.0, {}
        if self.left <= 0 and not server.is_root:
            return Verdict(push={"reach": self.reach}) if event.kind == "folded" else None
        return super().on(event, server)

    def rule(self, model: Weights, updates: list[Update]) -> Weights:
        mean = average(update.delta for update in updates)
        for update in updates:
            drift = (update.delta - mean) / (update.metrics["reach"] or math.inf)
            self.corrections[update.child] = drift + self.corrections.get(update.child, 0)
            self.reach += update.metrics["reach"] / len(updates)
        return model + mean
