"""Runs several clients at once without letting them share a random generator."""

from __future__ import annotations

import contextlib
import functools
import queue
import random
import sys
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import numpy as np

from ._flower_calls import Call, Outcome, Submit, survives_fork
from ._jobs import Workers, seeded

Handler = Callable[[Call], Outcome]


def _saved_generators() -> contextlib.ExitStack:
    """Restores the global generators when it is closed."""
    stack = contextlib.ExitStack()
    stack.callback(random.setstate, random.getstate())
    stack.callback(np.random.set_state, np.random.get_state(legacy=False))
    if torch := sys.modules.get("torch"):
        stack.callback(torch.set_rng_state, torch.get_rng_state())
    return stack


@contextlib.contextmanager
def server_seeded(init: int, sampling: int) -> Iterator[None]:
    """Seeds the server with the plain seeds, so that the same draws are easy to get in Flower.

    Unlike `seeded`, it holds no lock: clients must run while the server waits.
    """
    with _saved_generators():
        random.seed(sampling)
        np.random.seed(init % 2**32)
        if torch := sys.modules.get("torch"):
            torch.manual_seed(init)
        yield


@contextlib.contextmanager
def processes(handler: Handler, count: int) -> Iterator[Submit]:
    """Runs calls in worker processes. With a count of 1, a call runs in this process when its outcome is needed."""
    workers, pool = Workers(handler, count, fork=survives_fork()), ThreadPoolExecutor(count)
    idle: queue.SimpleQueue[Callable[[int, Call], Outcome]] = queue.SimpleQueue()

    def run(call: Call) -> Outcome:
        worker = idle.get()
        try:
            return worker(call.seed, call)
        finally:
            idle.put(worker)

    try:
        # All start now: later, the ServerApp may have initialised JAX or opened a logger's connection.
        while idle.qsize() < count and (worker := workers.acquire()) is not workers._local:
            idle.put(worker)
        if idle.empty():
            yield lambda call: functools.cache(lambda: worker(call.seed, call))
        else:
            yield lambda call: pool.submit(run, call).result
    finally:
        pool.shutdown(wait=False, cancel_futures=True)
        workers.close()


def _generator_states() -> tuple[Any, ...]:
    of_numpy: Any = np.random.get_state()
    torch = sys.modules.get("torch")
    of_torch = torch.get_rng_state().numpy().tobytes() if torch and hasattr(torch, "get_rng_state") else None
    return random.getstate(), of_numpy[1].tobytes(), of_numpy[2:], of_torch


class SharedMemory:
    """Runs calls on the callers' threads until one draws from a global generator, and seeded from then on.

    Programs rely on the clients of `simulate` sharing their memory, so processes are used only where they are needed.

    Args:
        handler: Executes a call.
        threads: The number of concurrent callers.
        can_move: Whether clients keep all their state in their context, so that any process can run them.
    """

    def __init__(self, handler: Handler, threads: int, *, can_move: bool) -> None:
        self._handler, self._count = handler, None if can_move and threads != 1 else 1
        self._workers = Workers(handler, 1) if threads == 1 else None
        self._tried: set[str] = set()
        self._unseeded = 0
        self._turn = threading.Condition()

    @contextlib.contextmanager
    def alone(self, seed: int) -> Iterator[None]:
        """Seeds the generators once no other call uses them."""
        with self._turn:
            self._turn.wait_for(lambda: not self._unseeded)
            with seeded(seed):
                yield

    def call(self, call: Call) -> Outcome:
        """Executes a call and waits for it."""
        with self._turn:
            if not self._workers and call.message.metadata.message_type not in self._tried:
                with self.alone(call.seed):
                    self._tried.add(call.message.metadata.message_type)
                    return self._watched(call)[0]
            if workers := self._workers:
                self._turn.wait_for(lambda: not self._unseeded)
            else:
                if not self._unseeded:
                    self._saved = _saved_generators()
                self._unseeded += 1
        if workers:
            outcome: Outcome = workers.call(call.seed, call)
            return outcome
        try:
            outcome, has_drawn = self._watched(call)
        finally:
            with self._turn:
                self._unseeded -= 1
                # The calls that have drawn are repeated, and must not shift the strategy's draws.
                if self._workers and not self._unseeded:
                    self._saved.close()
                self._turn.notify_all()
        return self.call(call) if has_drawn else outcome

    def _watched(self, call: Call) -> tuple[Outcome, bool]:
        before = _generator_states()
        outcome = self._handler(call)
        if has_drawn := _generator_states() != before:
            with self._turn:
                self._workers = self._workers or Workers(self._handler, self._count, fork=survives_fork())
        return outcome, has_drawn

    def close(self) -> None:
        """Ends the worker processes."""
        if self._workers:
            self._workers.close()
