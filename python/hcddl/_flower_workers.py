"""Runs several clients at once, with the results that one process would give."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import threading
import weakref
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

from . import _flower_random as generators
from ._abandon import passed_on
from ._flower_calls import Call, Outcome, cores, survives_fork, too_early
from ._flower_wire import array_data
from ._jobs import Parent, Process, _close, seeded, try_process

Handler = Callable[[Call], Outcome]


class Processes:
    """Worker processes. With a count of 1, a call runs in this process when its outcome is needed.

    Apps cache what they draw, such as a split of their data. So a client stays in one process, and a first call that
    may have cached a draw for all clients is repeated in every process.

    Args:
        own: The generators that the app has seeded on import.
        tried: The message types that have had their first call.
        is_apart: Whether a count of 1 gets a process too.
    """

    def __init__(
        self, handler: Handler, count: int, own: generators.States, tried: set[str], is_apart: bool = False
    ) -> None:
        self._handler, self._own, self._tried, self._first = handler, own, tried, threading.Lock()
        self._processes: list[Process] = []
        self._end = weakref.finalize(self, _close, self._processes)
        # All start now: later, the ServerApp may have initialised JAX or opened a logger's connection.
        count = count if count > 1 or is_apart else 0
        while len(self._processes) < count and (process := try_process(handler, survives_fork())):
            self._processes.append(process)
        self._queues = [ThreadPoolExecutor(1) for _ in self._processes]
        self._places: dict[int, int] = {}

    def submit(self, call: Call) -> Callable[[], Outcome]:
        """Starts a call, and returns a function that waits for its outcome."""
        with self._first:
            place = self._places.setdefault(call.context.node_id, len(self._places) % max(len(self._processes), 1))
            if call.message.metadata.message_type in self._tried:
                return self._start(place, call)
            call = dataclasses.replace(call, first=self._own)
            outcome = self._start(place, call)()
            if outcome.may_cache_draws:
                repeats = self._repeat(dataclasses.replace(call, is_muted=True), place)
                outcome.is_unrepeatable = any(array_data(one.reply) != array_data(outcome.reply) for one in repeats)
            if not outcome.is_early:
                self._tried.add(call.message.metadata.message_type)
            return lambda: outcome

    def _repeat(self, call: Call, done: int) -> list[Outcome]:
        started = (self._start(place, call) for place in range(len(self._processes)) if place != done)
        # Only one call at a time can ask the simulator for the time.
        return [outcome() for outcome in (list(started) if call.time_after in (None, too_early) else started)]

    def _start(self, place: int, call: Call) -> Callable[[], Outcome]:
        if not self._processes:
            return functools.cache(lambda: self._here(call))
        sent = call if call.time_after in (None, too_early) else dataclasses.replace(call, time_after=Parent.ask)
        return (
            self._queues[place]
            .submit(passed_on(self._processes[place]), call.seed, sent, answer=call.time_after)
            .result
        )

    def _here(self, call: Call) -> Outcome:
        with seeded(call.seed):
            return self._handler(call)

    def close(self) -> None:
        for queue in self._queues:
            queue.shutdown(wait=False, cancel_futures=True)
        self._end()


class SharedMemory:
    """Runs calls on the callers' threads until one draws from a global generator, and seeded from then on.

    Programs rely on the clients of `simulate` sharing their memory, so processes are used only where they are needed.

    Args:
        handler: Executes a call.
        threads: The number of concurrent callers.
        can_move: Whether clients keep all their state in their context, so that any process can run them.
    """

    def __init__(self, handler: Handler, threads: int, *, can_move: bool) -> None:
        self._handler, self._count = handler, (threads or cores()) if can_move else 1
        self._is_seeded, self._can_move, self._is_apart = threads == 1, can_move, False
        self._workers: Processes | None = None
        self._tried: set[str] = set()
        self._unseeded = 0
        self._turn = threading.Condition()

    def isolate(self, count: int) -> None:
        """Runs the calls in so many new processes, if they can move."""
        if self._can_move:
            self._count, self._is_seeded, self._is_apart = count, True, True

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
            if not self._is_seeded and call.message.metadata.message_type not in self._tried:
                with self.alone(call.seed):
                    self._tried.add(call.message.metadata.message_type)
                    return self._watched(dataclasses.replace(call, first={}))[0]
            if self._is_seeded:
                self._turn.wait_for(lambda: not self._unseeded)
                self._workers = self._workers or Processes(self._handler, self._count, {}, self._tried, self._is_apart)
            else:
                if not self._unseeded:
                    self._saved = generators.states()
                self._unseeded += 1
            workers = self._workers
        if workers:
            return workers.submit(call)()
        try:
            outcome, has_drawn = self._watched(call)
        finally:
            with self._turn:
                self._unseeded -= 1
                # The calls that have drawn are repeated, and must not shift the strategy's draws.
                if self._is_seeded and not self._unseeded:
                    generators.restore(self._saved)
                self._turn.notify_all()
        return self.call(call) if has_drawn else outcome

    def _watched(self, call: Call) -> tuple[Outcome, bool]:
        before = generators.digest(generators.states())
        outcome = self._handler(call)
        if has_drawn := generators.digest(generators.states()) != before:
            with self._turn:
                self._is_seeded = True
        return outcome, has_drawn

    def close(self) -> None:
        """Ends the worker processes."""
        if self._workers:
            self._workers.close()
