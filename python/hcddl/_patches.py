"""Process-wide patches that several threads need at overlapping times."""

from __future__ import annotations

import contextlib
import os
import threading
from collections.abc import Callable, Iterable
from typing import Any


class SharedPatches:
    """A context that applies patches while any thread is inside it."""

    def __init__(self, patches: Callable[[], Iterable[contextlib.AbstractContextManager[Any]]]) -> None:
        self._patches, self._applied, self._users = patches, contextlib.ExitStack(), 0
        self._lock = threading.Lock()
        os.register_at_fork(
            before=self._lock.acquire, after_in_parent=self._lock.release, after_in_child=self._lock.release
        )

    def __enter__(self) -> None:
        with self._lock:
            for patch in () if self._users else self._patches():
                self._applied.enter_context(patch)
            self._users += 1

    def __exit__(self, *_: object) -> None:
        with self._lock:
            self._users -= 1
            if not self._users:
                self._applied.close()
