"""Which clients a Flower app's federated evaluation lacks."""

from __future__ import annotations

# As in the run's review.
MISSING_SITES = "missing_sites"


class Coverage:
    def __init__(self, clients: int, share_min: float) -> None:
        self._clients, self._share_min = clients, share_min
        self._asked: set[int] = set()
        self._answered: set[int] = set()
        self._expected = 0

    def ask(self, node: int, connected: int) -> None:
        self._asked.add(node)
        # A sample is deliberate. An app that asks every connected client means them all.
        self._expected = self._clients if len(self._asked) >= connected else len(self._asked)

    def answer(self, node: int) -> None:
        self._answered.add(node)

    def close(self) -> int:
        """Ends an evaluation, and returns the clients that it lacks if they are too many."""
        expected, answered = self._expected, len(self._answered)
        self._asked, self._answered, self._expected = set(), set(), 0
        return expected - answered if expected and answered / expected < self._share_min else 0
