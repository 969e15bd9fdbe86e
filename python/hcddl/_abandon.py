"""Ends the user's training loop at its next batch when the run is interrupted. A resumed run repeats that job."""

from __future__ import annotations

import contextlib
import ctypes
import threading
from collections.abc import Callable, Iterator
from typing import Any, TypeVar

_T = TypeVar("_T")
Flag = Callable[[], bool]

# By thread: whether its job is no longer wanted.
_flags: dict[int, Flag] = {}


class Abandoned(KeyboardInterrupt):
    """What the user's code sees of Ctrl-C."""


@contextlib.contextmanager
def when(flag: Flag | None) -> Iterator[None]:
    if flag:
        _flags[threading.get_ident()] = flag
    try:
        yield
    finally:
        _flags.pop(threading.get_ident(), None)


def is_wanted() -> bool:
    return not _flags.get(threading.get_ident(), bool)()


def check() -> None:
    if not is_wanted():
        raise Abandoned


def passed_on(function: Callable[..., _T]) -> Callable[..., _T]:
    """For another thread that works on this thread's job."""
    flag = _flags.get(threading.get_ident())

    def call(*arguments: Any, **options: Any) -> _T:
        with when(flag):
            check()
            return function(*arguments, **options)

    return call


def at_once() -> None:
    """After a second Ctrl-C, the jobs end wherever they are."""
    for thread, flag in list(_flags.items()):
        if flag():
            ctypes.pythonapi.PyThreadState_SetAsyncExc(ctypes.c_ulong(thread), ctypes.py_object(Abandoned))
