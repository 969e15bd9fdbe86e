"""MIFA: *Fast Federated Learning in the Presence of Arbitrary Device Unavailability* (NeurIPS 2021).

The server keeps changes of the model, where the paper keeps them divided by the learning rate. The two agree while that
rate is constant. A client that has never answered counts as a change of zero.
"""

from typing import Any

from hcddl import Rounds, Update, Weights
from hcddl.algorithms import options


class Mifa(Rounds):
    """Rounds in which an absent client counts with its last update (MIFA)."""

    def __init__(self, clients: int | None = None, rate: float = 1.0) -> None:
        super().__init__(clients)
        options.positive(rate=rate)
        self.rate = rate
        self.last: dict[int, Weights] = {}
        self.total: Any = 0

    def rule(self, model: Weights, updates: list[Update]) -> Weights:
        for update in updates:
            delta = update.delta
            self.total += delta - self.last.get(update.child, 0)
            self.last[update.child] = delta
        step: Weights = self.rate / len(self.server.children) * self.total
        return model + step
