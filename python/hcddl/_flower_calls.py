"""One call of a ClientApp, as a function of its message, its context and its seed."""

from __future__ import annotations

import contextlib
import dataclasses
import io
import os
import sys
import time
import traceback
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

from flwr.app import Context, Error, Message, RecordDict
from flwr.common.constant import ErrorCode

from . import _flower_random as generators
from . import _flower_wire as wire
from ._clock import Clock, showing
from ._own_code import globals_outline
from ._work import Work

App = Callable[[Message, Context], Message]
# A loop that only waits for the clock would never end. So after many readings without progress, each is a short sleep.
_IDLE_READINGS_MAX, _IDLE_SLEEP_S = 20_000, 0.01


class TooEarly(BaseException):
    """Leaves a call that reads the clock before its virtual time is known."""


def too_early(_: Work) -> int:
    raise TooEarly


@dataclass(frozen=True)
class Call:
    """The arguments of a call, which never changes them.

    Attributes:
        time_after: The virtual time at which the client has done some work; `None` for the real time plus its sleep.
        origin_s: The Unix time at which the run began.
        first: For the first call of its kind: the generators that the app has seeded on import.
        is_muted: Whether it only repeats a call, whose output was shown.
    """

    message: Message
    context: Context
    seed: int
    counts_kernels: bool = False
    time_after: Callable[[Work], int] | None = None
    origin_s: float = 0.0
    first: generators.States | None = None
    is_muted: bool = False


@dataclass
class Outcome:
    """The reply, the client's next state, and its work.

    Attributes:
        is_early: Whether `TooEarly` has ended the call, so that it has no result.
        may_cache_draws: Whether a first call drew random numbers and stored something in the app's modules.
        is_unrepeatable: Whether another process, which repeated that call, got other arrays.
    """

    reply: Message
    state: RecordDict
    work: Work
    traceback: str | None = None
    is_early: bool = False
    may_cache_draws: bool = False
    is_unrepeatable: bool = False


# Starts a call, and returns a function that waits for its outcome.
Submit = Callable[[Call], Callable[[], Outcome]]


def survives_fork() -> bool:
    """False once JAX or TensorFlow has started: they wait for threads of their own, which a fork does not copy."""
    jax = sys.modules.get("jax._src.xla_bridge")
    return not (jax and jax.backends_are_initialized()) and "tensorflow" not in sys.modules


@contextlib.contextmanager
def _as_client(is_muted: bool) -> Iterator[None]:
    # The order of PyTorch's sums depends on its threads, and worker processes have one.
    torch = sys.modules.get("torch")
    with contextlib.ExitStack() as stack:
        if torch and torch.get_num_threads() > 1:
            stack.callback(torch.set_num_threads, torch.get_num_threads())
            torch.set_num_threads(1)
        # Hugging Face's `num_proc` forks, which deadlocks Flower's JAX quickstart. Spawning would run a script again.
        pools = sys.modules.get("multiprocess")
        if pools and not survives_fork() and not hasattr(sys.modules["__main__"], "__file__"):
            pools.set_start_method("spawn", force=True)
        if is_muted:
            stack.enter_context(contextlib.redirect_stdout(io.StringIO()))
        yield


class _Stopwatch:
    """The work and the sleep of one call, and the time that its code sees."""

    def __init__(self, call: Call) -> None:
        self._call, self._slept_s, self._latest_ns, self._idle = call, 0.0, 0, 0
        self._meter, self.is_early = None, False
        if call.counts_kernels and "torch" in sys.modules:
            from ._torch_meter import Meter

            self._meter = Meter()

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        clock = Clock(self._now_ns, self._sleep, self._call.origin_s)
        with showing(clock), self._meter.running() if self._meter else contextlib.nullcontext():
            yield

    def work(self) -> Work:
        return dataclasses.replace(self._meter.work() if self._meter else Work(), sleep_s=self._slept_s)

    def _sleep(self, seconds: float) -> None:
        self._slept_s += seconds

    def _now_ns(self) -> int:
        if self._call.time_after is None:
            return time.time_ns() + round(self._slept_s * 1e9)
        # The client may catch even a `BaseException`.
        self.is_early = self._call.time_after is too_early
        now_ns = self._call.time_after(self.work())
        self._idle += now_ns <= self._latest_ns
        if now_ns <= self._latest_ns and self._idle > _IDLE_READINGS_MAX:
            self._slept_s += _IDLE_SLEEP_S
        # Clients divide by the difference of two readings.
        self._latest_ns = max(now_ns, self._latest_ns + 1000)
        return self._latest_ns


def _reply(app: App, call: Call, watch: _Stopwatch) -> Outcome:
    given = call.context
    configs: dict[str, Any] = {"node_config": dict(given.node_config), "run_config": dict(given.run_config)}
    context = dataclasses.replace(given, state=wire.copy_records(given.state), **configs)
    with _as_client(call.is_muted), watch.running():
        reply = app(wire.copy_message(call.message), context)
    if not isinstance(reply, Message):
        raise TypeError(f"the ClientApp returned {type(reply).__name__}; return `Message(content, reply_to=message)`")
    return Outcome(wire.copy_message(reply), wire.copy_records(context.state), watch.work())


def execute(app: App, call: Call, *, as_supernode: bool = False) -> Outcome:
    """Calls the app. At a SuperNode, an exception becomes an error reply and leaves the state as it was."""
    watch, before = _Stopwatch(call), None
    if call.first is not None:
        generators.restore(call.first)
        before = generators.digest(generators.states()), globals_outline()
    try:
        outcome = _reply(app, call, watch)
    except (Exception, SystemExit, TooEarly) as error:
        if not (as_supernode or watch.is_early):
            raise
        reply = Message(Error(ErrorCode.CLIENT_APP_RAISED_EXCEPTION, repr(error)), reply_to=call.message)
        outcome = Outcome(reply, call.context.state, watch.work(), traceback.format_exc())
    outcome.is_early = watch.is_early
    if before:
        outcome.may_cache_draws = generators.digest(generators.states()) != before[0] and globals_outline() != before[1]
    return outcome


def cores() -> int:
    """The number of cores that this process may use."""
    return len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1
