"""Shows virtual time to the user's own code. Libraries keep the real clock: they wait for real things."""

from __future__ import annotations

import contextlib
import datetime
import math
import sys
import threading
import time
import timeit
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from types import SimpleNamespace
from typing import Any
from unittest.mock import patch

from ._own_code import is_own, own_modules
from ._patches import SharedPatches
from ._work import Work

_READINGS = [name + unit for name in ("time", "monotonic", "perf_counter") for unit in ("", "_ns")]
_thread = threading.local()


@dataclass(frozen=True)
class Clock:
    """The time of one thread.

    Attributes:
        now_ns: The time since the run began.
        origin_s: The Unix time at which the run began.
    """

    now_ns: Callable[[], int]
    sleep: Callable[[float], None]
    origin_s: float


class _Function:
    """Stands for a function of `time`. Like that, it does not become a method in a class."""

    def __init__(self, name: str) -> None:
        self.__name__, self.real = name, getattr(time, name)

    def __call__(self, *arguments: Any) -> Any:
        clock: Clock | None = getattr(_thread, "clock", None)
        if clock is None or not is_own(sys._getframe(1).f_globals):
            return self.real(*arguments)
        if self.__name__ == "sleep":
            return clock.sleep(float(*arguments)) if arguments[0] >= 0 else self.real(*arguments)
        # A whole number as the origin keeps the rounding of differences the same in every run.
        origin = int(clock.origin_s) if self.__name__.startswith("time") else 0
        return origin * 10**9 + clock.now_ns() if self.__name__.endswith("_ns") else origin + clock.now_ns() / 1e9


class _LikeDatetime(type):
    def __instancecheck__(cls, value: object) -> bool:
        return isinstance(value, datetime.datetime)


class _Datetime(datetime.datetime, metaclass=_LikeDatetime):
    def __new__(cls, *arguments: Any, **options: Any) -> Any:
        return datetime.datetime(*arguments, **options)

    @classmethod
    def now(cls, tz: datetime.tzinfo | None = None) -> Any:
        clock: Clock | None = getattr(_thread, "clock", None)
        if clock is None:
            return datetime.datetime.now(tz)
        return datetime.datetime.fromtimestamp(clock.origin_s, tz) + datetime.timedelta(
            microseconds=clock.now_ns() / 1e3
        )


_FUNCTIONS = {name: _Function(name) for name in (*_READINGS, "sleep")}
_REPLACEMENTS = {
    **{id(function.real): function for function in _FUNCTIONS.values()},
    id(datetime.datetime): _Datetime,
    id(datetime): SimpleNamespace(**vars(datetime) | {"datetime": _Datetime}),
}


def is_stand_in(value: object) -> bool:
    """Whether it has replaced a clock among the user's globals."""
    return any(value is one for one in _REPLACEMENTS.values())


def _patches() -> Iterator[contextlib.AbstractContextManager[Any]]:
    # Patching `time` itself reaches the files that are imported later.
    for module in (time, timeit, *own_modules()):
        for name, value in list(vars(module).items()):
            if id(value) in _REPLACEMENTS:
                yield patch.object(module, name, _REPLACEMENTS[id(value)])


patched = SharedPatches(_patches)


@contextlib.contextmanager
def showing(clock: Clock) -> Iterator[None]:
    """Makes it the clock of this thread."""
    before, _thread.clock = getattr(_thread, "clock", None), clock
    try:
        with patched:
            yield
    finally:
        _thread.clock = before


@contextlib.contextmanager
def skipping_sleep(work: Work) -> Iterator[None]:
    """Adds each `sleep` to the work and to the real clock's readings, instead of waiting."""

    def sleep(seconds: float) -> None:
        work.sleep_s += seconds

    origin_s = math.ceil(time.time() - time.monotonic())
    with showing(Clock(lambda: time.monotonic_ns() + round(work.sleep_s * 1e9), sleep, origin_s)):
        yield
