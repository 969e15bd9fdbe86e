"""A copy of this process for the simulations of a diagnosis, so that what a policy logs stays that of its own run."""

from __future__ import annotations

import contextlib
import gc
import os
import select
import signal
import sys
import warnings
from typing import Any

# The copy hangs if it needs a lock that another thread held.
_TIMEOUT_S = 20
_EFFECTS = {"os.remove", "os.rename", "os.system", "socket.__new__", "sqlite3.connect", "subprocess.Popen"}


def _end_before_effect(event: str, arguments: tuple[Any, ...]) -> None:
    if event in _EFFECTS or (event == "open" and arguments[2] & (os.O_WRONLY | os.O_RDWR)):
        os._exit(1)


class Fork:
    def __init__(self) -> None:
        self._reader, self._writer = os.pipe()
        with warnings.catch_warnings():
            # Python and JAX warn of the threads that the timeout is for.
            warnings.simplefilter("ignore")
            self._pid = os.fork()
        self.is_child = self._pid == 0
        if self.is_child:
            try:
                self._silence()
            except BaseException:  # noqa: BLE001 (the copy must never return to the caller's program)
                os._exit(1)

    def _silence(self) -> None:
        # A finaliser would remove the parent's temporary files.
        gc.disable()
        null = os.open(os.devnull, os.O_RDWR)
        for descriptor in set(map(int, os.listdir("/dev/fd"))) - {self._writer}:
            os.dup2(null, descriptor)
        sys.stdout = sys.stderr = os.fdopen(null, "w")
        sys.dont_write_bytecode = True
        sys.addaudithook(_end_before_effect)

    def exit(self, result: str) -> None:
        try:
            os.write(self._writer, result.encode())
        finally:
            os._exit(0)

    def result(self) -> str:
        """Empty if the copy failed."""
        os.close(self._writer)
        try:
            is_ready = select.select([self._reader], [], [], _TIMEOUT_S)[0]
            return os.read(self._reader, 1 << 16).decode() if is_ready else ""
        finally:
            os.close(self._reader)
            with contextlib.suppress(OSError):
                os.kill(self._pid, signal.SIGKILL)
                os.waitpid(self._pid, 0)
