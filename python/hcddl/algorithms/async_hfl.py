"""Async-HFL: *Efficient and Robust Asynchronous Federated Learning in Hierarchical IoT Networks* (IoTDI 2023).

Name it at both tiers of a tree. Devices stay at their gateways. `places` limits the devices that train at once under a
gateway, where the paper limits their bandwidth. Only then are devices chosen by utility, and their gradients travel to the
cloud and back without compression. `devices` is the paper's N, and defaults to those that a gateway has heard of.
"""

import math
from typing import Any

from hcddl import ClientJob, Event, Job, Policy, Server, Update, Verdict, Weights, average
from hcddl.algorithms import options


class AsyncHfl(Policy):
    """Gateways and the cloud both mix each arrival by its staleness (Async-HFL)."""

    decides_pushes = True

    def __init__(
        self, alpha: float = 0.6, arrivals: int = 3, prox: float = 0.1, places: int | None = None, devices: int = 0
    ) -> None:
        options.not_negative(alpha=alpha, prox=prox, devices=devices)
        options.counts(arrivals=arrivals, places=places)
        self.alpha, self.arrivals, self.prox, self.places, self.devices = alpha, arrivals, prox, places, devices
        self.left, self.corrects_steps, self.selects_clients = 0, prox > 0, places is not None
        # Each device's last step, dataset size and duration: what this server has learned since its parent's model.
        self.fresh: dict[int, tuple[Weights, int, float]] = {}

    def client(self, job: ClientJob) -> Weights:
        return job.train(prox=self.prox)

    def utility(self, child: int, known: dict[int, Any]) -> float:
        steps, sizes, _ = zip(*known.values(), strict=True)
        others = (sum(steps) - known[child][0]) / max((self.devices or len(known)) - 1, 1)
        return float(known[child][0] @ (average(steps, sizes) - others) / max(known[child][2], 1e-9))

    def on(self, event: Event, server: Server) -> Verdict | None:
        busy = [child.id for child in server.children if child.busy]
        if event.update is not None:
            return Verdict(fold=[event.update]) if server.pending[-1].current else Verdict(drop=[event.update])
        self.left = {"start": 0, "parent": self.arrivals, "folded": self.left - 1}.get(event.kind, self.left)
        self.fresh = {} if event.kind == "parent" else self.fresh
        if self.left <= 0 and not server.is_root:
            values = {"fresh": self.fresh} if self.fresh else {}
            return Verdict(cancel=busy, push=values) if event.kind == "folded" else None
        known, idle = server.extra.get("known", {}) | self.fresh, server.free()
        if any(child.is_server for child in server.children):
            return Verdict(reply=dict.fromkeys(idle, Job(known=known) if known else Job()))
        idle.sort(key=lambda child: -self.utility(child, known) if child in known else -math.inf)
        return Verdict(reply=idle[: max(self.places - len(busy), 0)] if self.places else idle)

    def rule(self, model: Weights, updates: list[Update]) -> Weights:
        (u,) = updates
        own = {u.child: (u.delta / u.steps, u.dataset_size, u.duration)} if self.places else {}
        self.fresh |= u.extra.get("fresh", own)
        return model + self.alpha / math.sqrt(1 + u.staleness) * (u.model - model)
