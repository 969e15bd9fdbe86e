"""The two schedules on which most algorithms are only a rule."""

from __future__ import annotations

from collections.abc import Iterable

from . import _hcddl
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

    def _sample(self, server: Server, count: int | None) -> list[int]:
        if count is None:
            return server.free()
        clients, self._draws = _hcddl.sample_clients(server, count, self._draws)
        return clients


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
            self.size = _hcddl.default_buffer_size(server)
        step, count = _hcddl.buffered_step(server, self.size, self.concurrency)
        if step == "aggregate":
            return Verdict(fold={update.id: self.weight(update) for update in server.pending})
        return Verdict(reply={child: self.job(child) for child in self._sample(server, count)})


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
        return self._sample(server, self.clients)

    def on(self, event: Event, server: Server) -> Verdict | None:
        step = _hcddl.rounds_step(server)
        if step == "aggregate":
            return Verdict(fold={update.id: self.weight(update) for update in server.pending})
        return Verdict(reply={child: self.job(child) for child in self.cohort(server)}) if step == "start" else None
