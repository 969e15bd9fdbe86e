"""A copy of this process for the runs of a study, which `crates/sim/src/study/forks.rs` talks to."""

from __future__ import annotations

import contextlib
import gc
import json
import os
import signal
import sys
import warnings
from collections.abc import Iterable, Iterator
from typing import Any

from . import _hcddl
from ._fingerprint import _words
from ._jobs import _can_fork, _flush, _generators
from ._mentions import Mentions
from ._outside_state import Snapshot
from ._shipping import _LARGE


def start(scenarios: list[str]) -> StudyFork | None:
    """`None` without components in Python. A user's learner or model has worker processes of its own."""
    words = {word for scenario in scenarios for word in _words(json.loads(scenario))}
    used = {(kind, name): make for kind, name, make, *_ in _hcddl.components() if name in words and kind != "data"}
    trains = any(kind in ("learners", "models") for kind, _ in used)
    if not used or trains or not _can_fork():
        return None
    # JAX hangs in a fork.
    if "jax" in sys.modules and Mentions(_code(used.values())).uses("jax"):
        return None
    # A policy may name other components itself.
    everything = {f"{kind} {name}": make for kind, name, make, *_ in _hcddl.components() if kind not in _LARGE}
    return StudyFork(everything)


def _code(components: Iterable[Any]) -> Iterator[Any]:
    for make in components:
        yield make
        yield from (member for kind in getattr(make, "__mro__", ()) for member in vars(kind).values())


class StudyFork:
    def __init__(self, components: dict[str, Any]) -> None:
        self._components, self._before, self._has_spoken = components, Snapshot(components), False
        _flush()
        with _generators, warnings.catch_warnings():
            warnings.filterwarnings("ignore", message=r".*fork\(\)")
            self._pid = os.fork()
        self.is_child = self._pid == 0
        if self.is_child:
            try:
                self._prepare()
            except BaseException:  # noqa: BLE001 (the copy must never return to the caller's program)
                os._exit(1)

    def _prepare(self) -> None:
        # A finaliser would remove the parent's temporary files.
        gc.freeze()
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            signal.signal(number, signal.SIG_IGN)
        # What a component prints or warns of must reach the user's own streams, as in a notebook.
        sys.stdout = sys.stderr = self  # type: ignore[assignment,unused-ignore]
        warnings.showwarning = lambda *_, **__: self.write("warning")
        if torch := sys.modules.get("torch"):
            # OpenMP's threads do not survive a fork.
            torch.set_num_threads(1)

    def write(self, text: str) -> None:
        self._has_spoken = True

    def flush(self) -> None:
        """The run is repeated in the parent, which prints."""

    def has_effects(self) -> bool:
        return self._has_spoken or bool(Snapshot(self._components).changed_since(self._before))

    def end(self) -> None:
        if self.is_child:
            os._exit(0)
        with contextlib.suppress(OSError):
            os.kill(self._pid, signal.SIGKILL)
            os.waitpid(self._pid, 0)
