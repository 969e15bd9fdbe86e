"""Runs the user's code on trial in a throwaway process, which prints nothing and changes no file."""

from __future__ import annotations

import contextlib
import fcntl
import functools
import os
import queue
import shutil
import sys
import tempfile
from collections.abc import Callable, Iterator
from typing import Any, TypeVar
from unittest.mock import patch

from ._jobs import new_process, seed_of
from ._learner import _current

_T = TypeVar("_T")


def _silence() -> None:
    """Also for the log files that the script has open."""
    null = os.open(os.devnull, os.O_RDWR)
    for descriptor in map(int, os.listdir("/dev/fd")):
        with contextlib.suppress(OSError):
            flags = fcntl.fcntl(descriptor, fcntl.F_GETFL)
            if descriptor <= 2 or flags & os.O_APPEND or flags & os.O_ACCMODE == os.O_WRONLY:
                os.dup2(null, descriptor)
    sys.stdout = sys.stderr = os.fdopen(null, "w", encoding="utf-8")
    sys.breakpointhook = lambda *_, **__: None


class _Overlay:
    """Sends what a client writes to copies in a folder, from where it also reads them back."""

    def __init__(self, folder: str) -> None:
        self._folder = folder
        self.made: list[str] = []

    def _place(self, path: Any, mode: str) -> Any:
        if _current.get(None) is None or not isinstance(path, (str, os.PathLike)) or str(path).startswith(self._folder):
            return path
        copy = os.path.join(self._folder, str(seed_of(os.path.abspath(path))))
        if os.access(copy, os.F_OK):
            return copy
        if set(mode).isdisjoint("wax+"):
            return path
        if "w" not in mode and os.path.isfile(path):
            with open(path, "rb") as source, open(copy, "wb") as target:
                shutil.copyfileobj(source, target)
        return copy

    def patches(self) -> Iterator[contextlib.AbstractContextManager[Any]]:
        plain_open, replace, unlink, mkdir, stat = open, os.replace, os.unlink, os.mkdir, os.stat
        place, save = self._place, sys.modules["torch"].save

        def make(path: Any, *arguments: Any, **options: Any) -> None:
            mkdir(path, *arguments, **options)
            self.made += [os.path.abspath(path)] if _current.get(None) else []

        for name in ("builtins.open", "io.open"):
            yield patch(name, lambda file, mode="r", *more, **kw: plain_open(place(file, mode), mode, *more, **kw))
        for name in ("os.replace", "os.rename"):
            yield patch(name, lambda source, target: replace(place(source, "+"), place(target, "w")))
        for name in ("os.unlink", "os.remove"):
            yield patch(name, lambda path: unlink(place(path, "+")))
        yield patch("os.stat", lambda path, **kw: stat(place(path, "r"), **kw))
        yield patch("os.mkdir", make)
        yield patch("torch.save", lambda obj, f, *more, **kw: save(obj, place(f, "w"), *more, **kw))


def _unseen(function: Callable[[], _T], folder: str) -> _T:
    _silence()
    overlay, put = _Overlay(folder), queue.Queue.put

    # A fork lacks the threads that empty the queues of loggers such as TensorBoard's.
    def put_unbounded(self: queue.Queue[Any], item: Any, *_: Any, **__: Any) -> None:
        self.maxsize = 0
        put(self, item)

    try:
        with contextlib.ExitStack() as stack, patch.multiple(queue.Queue, put=put_unbounded, join=lambda _: None):
            for one in overlay.patches():
                stack.enter_context(one)
            return function()
    finally:
        for made in reversed(overlay.made):
            with contextlib.suppress(OSError):
                os.rmdir(made)


def dry_run(function: Callable[[], _T], seed: int) -> _T:
    with (
        tempfile.TemporaryDirectory(prefix="hcddl-") as folder,
        contextlib.closing(new_process(functools.partial(_unseen, function, folder), fork=True)) as process,
    ):
        result: _T = process(seed)
        return result
