"""Port: *How Asynchronous can Federated Learning Be?* (IWQoS 2022).

A client that gets an urgent notice reports after its current step, and not after its current epoch. With
`notices: false`, the server waits for its whole job instead.
"""

from typing import Any

from hcddl import Event, Policy, Server, Update, Verdict, Weights, average
from hcddl.algorithms import options


class Port(Policy):
    """A buffer with a bound on staleness, and weights by staleness and direction (Port)."""

    def __init__(
        self, size: int | None = None, bound: int = 3, alpha: float = 3.0, beta: float = 1.0, notices: bool = True
    ) -> None:
        options.counts(size=size, bound=bound)
        options.positive(alpha=alpha)
        options.not_negative(beta=beta)
        self.size, self.bound, self.alpha, self.beta, self.collects = size, bound, alpha, beta, bool(notices)
        self.step: Any = 0

    def on(self, event: Event, server: Server) -> Verdict:
        pending, children = server.pending, server.children
        idle = set(server.free()) - {update.child for update in pending}
        is_full = len(pending) >= (self.size or max(len(children) // 3, 1))
        if not pending or not is_full and (idle or server.busy()):
            return Verdict(reply=idle)
        if late := [child.id for child in children if child.busy and server.version - child.holds >= self.bound]:
            return Verdict(reply=idle, collect=late if self.collects else [])
        return Verdict(fold=[update.id for update in pending])

    def rule(self, model: Weights, updates: list[Update]) -> Weights:
        weights = []
        for update in updates:
            freshness = self.bound / (update.staleness + self.bound)
            agreement = (update.delta.cosine(self.step) + 1) / 2 if self.step else 1
            weights.append(update.dataset_size * (self.alpha * freshness + self.beta * agreement))
        self.step = step = average((update.delta for update in updates), weights)
        return model + step
