"""Moves the waits that bypass the `Grid` onto virtual time, and finds the app's results.

Flower has no extension points for these, so they are patched while an app runs. The tests pin each to the supported
versions.
"""

from __future__ import annotations

import contextlib
import functools
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Future
from types import SimpleNamespace
from typing import Any
from unittest.mock import patch

from flwr.app import Message
from flwr.server import SimpleClientManager
from flwr.server.history import History
from flwr.server.server import Server, run_fl
from flwr.serverapp.strategy import Result

from ._clock import Clock, showing
from ._flower_grid import VirtualGrid
from ._flower_version import identity

# What Flower's client manager takes for "no time limit".
_ONE_DAY_S = 86400


class _Sent(BaseException):
    """Leaves a client proxy after it has pushed its message."""


class _LegacyRound(contextlib.AbstractContextManager["_LegacyRound"]):
    """Replaces the thread pool in which the legacy `Server` calls a blocking proxy for each client.

    A proxy only converts types, so it is called twice: once to send, and once more when all replies have arrived.
    """

    def __init__(self, grid: VirtualGrid) -> None:
        self._grid = grid
        self._waiting: dict[str, tuple[Future[Any], Callable[[], Any]]] = {}
        self._done: list[Future[Any]] = []

    def __exit__(self, *_: object) -> None:
        self._waiting, self._done = {}, []

    def submit(self, function: Callable[..., Any], *arguments: Any) -> Future[Any]:
        future: Future[Any] = Future()
        call = functools.partial(function, *arguments)

        def send(messages: Iterable[Message]) -> None:
            (message_id,) = self._grid.push_messages(messages)
            self._waiting[message_id] = future, call
            raise _Sent

        with contextlib.suppress(_Sent):
            self._complete(future, call, send)
        return future

    def wait(self, **_: Any) -> tuple[list[Future[Any]], list[Future[Any]]]:
        for reply in self._grid.receive(list(self._waiting)):
            self._complete(*self._waiting[reply.metadata.reply_to_message_id], lambda messages, reply=reply: [reply])
        return self._done, []

    def _complete(self, future: Future[Any], call: Callable[[], Any], exchange: Callable[..., Any]) -> None:
        with patch.object(self._grid, "send_and_receive", exchange):
            try:
                future.set_result(call())
            except Exception as error:  # noqa: BLE001 (a thread pool hands every exception to the strategy, too)
                future.set_exception(error)
        self._done.append(future)


def _legacy(grid: VirtualGrid) -> Iterator[Any]:
    def wait_for(manager: SimpleClientManager, num_clients: int, timeout: float = _ONE_DAY_S) -> bool:
        until_ns = None if timeout == _ONE_DAY_S else grid.cluster.after(timeout)
        while manager.num_available() < num_clients:
            if grid.cluster.now_ns == until_ns:
                return False
            grid.wait_for_node(until_ns)
        return True

    def run(server: Server, config: Any) -> History:
        grid.rounds.read_model = lambda: server.parameters
        return run_fl(server, config)

    pool = _LegacyRound(grid)
    futures = SimpleNamespace(ThreadPoolExecutor=lambda max_workers: pool, wait=pool.wait)
    yield patch("flwr.server.server.concurrent", SimpleNamespace(futures=futures))
    yield patch("flwr.server.compat.app.run_fl", run)
    yield patch.object(SimpleClientManager, "wait_for", wait_for)


def _followed(log_type: Any, grid: VirtualGrid) -> Any:
    initialise = log_type.__init__

    def follow(log: Result | History, *arguments: Any, **options: Any) -> None:
        initialise(log, *arguments, **options)
        grid.rounds.follow(log)

    return patch.object(log_type, "__init__", follow)


@contextlib.contextmanager
def installed(grid: VirtualGrid) -> Iterator[None]:
    """Applies all patches."""
    patches = [
        identity(grid.run.run_id),
        patch("flwr.serverapp.strategy.strategy_utils.sleep", lambda _: grid.wait_for_node()),
        _followed(Result, grid),
        _followed(History, grid),
        *_legacy(grid),
        showing(Clock(lambda: grid.cluster.now_ns, grid.sleep, grid.cluster.origin_s)),
    ]
    with contextlib.ExitStack() as stack:
        for one in patches:
            stack.enter_context(one)
        yield
