"""The two schedules on which most algorithms are only a rule."""

from __future__ import annotations

from collections.abc import Iterable

from ._extend import Policy
from ._hcddl import Event, Job, Server, Update, Verdict


def _count(name: str, value: int | None) -> int | None:
    if value is not None and (value < 1 or value != int(value)):
        raise ValueError(f"`{name}` must be a whole number from 1, found {value!r}")
    return None if value is None else int(value)


class _Schedule(Policy):
    update = "delta"
    _draws = 0

    def job(self, child: int) -> Job:
        """What this client gets with the model. Override it to assign steps or to send values."""
        return Job()

    def weight(self, update: Update) -> float:
        """An update's weight for the aggregator, or its `update.weight` in a rule."""
        return 1.0

    def after_restart(self, state: str) -> None:
        self.load(state)

    def _sample(self, server: Server, count: int) -> list[int]:
        free, stream = server.free(), server.stream("clients", self._draws)
        self._draws += 1
        return [free.pop(stream.below(len(free))) for _ in range(min(count, len(free)))]


class Buffered(_Schedule):
    """FedBuff's schedule: a client starts again at once, and every `size` updates make a commit.

    Without a `rule`, the server adds the mean of the deltas. `job(child)` and `weight(update)` can be overridden.

    Args:
        size: The updates in a commit. Default: half of the clients, and at most 10.
        concurrency: The number of randomly drawn clients that train at once. Default: all.
    """

    size: int | None = None
    concurrency: int | None = None

    def __init__(self, size: int | None = None, concurrency: int | None = None) -> None:
        self.size = _count("size", size) or self.size
        self.concurrency = _count("concurrency", concurrency) or self.concurrency

    def on(self, event: Event, server: Server) -> Verdict | None:
        if self.size is None:
            self.size = min(max(len(server.children) // 2, 1), 10)
        pending = server.pending
        if pending and len(pending) >= self.size:
            return Verdict(fold={update.id: self.weight(update) for update in pending})
        idle = server.free()
        if self.concurrency is not None:
            idle = self._sample(server, self.concurrency - sum(child.busy for child in server.children))
        return Verdict(reply={child: self.job(child) for child in idle})


class Rounds(_Schedule):
    """FedAvg's schedule: a round ends when each of its clients has answered or is lost.

    Without a `rule`, the server averages by dataset size. `job(child)` and `weight(update)` can be overridden.

    Args:
        clients: The number of randomly drawn clients in a round. Default: all.
    """

    fold = "weighted"
    rounds = True
    clients: int | None = None

    def __init__(self, clients: int | None = None) -> None:
        self.clients = _count("clients", clients) or self.clients

    def cohort(self, server: Server) -> Iterable[int]:
        """The clients of the next round, from `server.free()`."""
        return server.free() if self.clients is None else self._sample(server, self.clients)

    def on(self, event: Event, server: Server) -> Verdict | None:
        if server.busy():
            return None
        if pending := server.pending:
            return Verdict(fold={update.id: self.weight(update) for update in pending})
        return Verdict(reply={child: self.job(child) for child in self.cohort(server)}) if server.free() else None
