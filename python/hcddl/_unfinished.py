"""Reads the files of a run that is in progress or was killed."""

from __future__ import annotations

import json
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING, Any

from ._hcddl import summary_so_far

_KNOWN = ("name", "accuracy", "loss", "metrics", "virtual_time_s", "commits", "client_fits", "energy_j")

if TYPE_CHECKING:
    cached_once_ended = cached_property
else:

    class cached_once_ended(cached_property):
        """A property of a run that is read anew until the run has ended."""

        def __get__(self, run: Any, owner: type | None = None) -> Any:
            return super().__get__(run, owner) if run is None or run.state == "ended" else self.func(run)


def metrics_path(run: Path) -> Path:
    """The file with the latest evaluations. A deployment has its own only after a fetch."""
    mirrored = run / "live" / "metrics.csv"
    return mirrored if mirrored.is_file() else run / "metrics.csv"


def whole_lines(path: Path) -> bytes:
    """A file without the last line, if that is torn or still being written."""
    content = path.read_bytes()
    return content[: content.rfind(b"\n") + 1]


def timeline(path: Path) -> Any:
    """The events of a timeline that may lack its end."""
    return json.loads((whole_lines(path).rstrip(b",]\n") or b"[") + b"]")


def summary(run: Path, state: str) -> dict[str, Any]:
    """The fields of `summary.json`; `None` for those that only the end of a run gives."""
    fields = json.loads(summary_so_far(run))
    return {key: value if key in _KNOWN else None for key, value in fields.items()} | {"reason": state.capitalize()}
