"""`hcddl tune` as a function."""

from __future__ import annotations

import contextlib
import html
import json
import os
import tempfile
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from . import _hcddl
from ._commands import Source, _call, _changes, _named, _plain, _source, _store_state_dicts, _unsigned
from ._engines import Ray, Slurm, encode
from ._results import Kept


@dataclass(frozen=True)
class Tuning:
    """The result of `tune`. Printing it shows a summary.

    Attributes:
        dir: The output directory.
        verdict: "improved", "unconfirmed" (by the test data), "unchanged" or "unreached".
        best: The path of `best.yml`; `None` if nothing reached the target.
        changes: The scenario keys that the winner sets.
        gain: Your scenario's cost divided by the winner's, on test data and fresh seeds. It is a lower bound if your
            scenario missed the target. It is `None` unless a better setting was found and reached the target.
        interval: The gain's 95 % confidence interval.
    """

    dir: Path
    verdict: str
    best: Path | None
    changes: dict[str, Any]
    gain: float | None
    interval: tuple[float, float] | None
    _summary: str = field(repr=False)
    _kept: Kept | None = field(repr=False)

    def report(self) -> Path:
        """Returns the path of the HTML report."""
        return self.dir / "report.html"

    def __str__(self) -> str:
        return self._summary

    def _repr_html_(self) -> str:
        page = html.escape(self.report().read_text(encoding="utf-8"))
        return f'<iframe srcdoc="{page}" style="width: 100%; height: 640px; border: 0"></iframe>'


def tune(
    scenario: Source,
    *,
    minimize: str = "time",
    budget: str = "5min",
    out: str | os.PathLike[str] | None = None,
    only: str | Sequence[str] = (),
    space: Mapping[str, Any] | str | os.PathLike[str] | None = None,
    candidates: int = 12,
    hold: int | None = None,
    allow_unused_sites: bool = False,
    set: Mapping[str, Any] | None = None,
    seed: int = 1,
    threads: int = 0,
    on: str | Ray | Slurm | None = None,
    progress: bool = False,
    model: Any = None,
    dataset: Any = None,
    learner: Any = None,
) -> Tuning:
    """Searches for the settings that reach the scenario's `training.target_accuracy` at the lowest cost.

    Args:
        scenario: As for `simulate`.
        minimize: "time", "energy" or "bytes".
        budget: Wall time, or simulated gradient steps for a reproducible search, as in "200000steps".
        out: The output directory; a search there is continued. Default: a temporary one, deleted with the result.
        only: Search only some of "policy", "cohort", "local_steps", "learning_rate", "compression" and "topology".
        space: Your own space, as in `{"training.local.steps": [1, 4, 16]}`, or a file with such `axes`.
        candidates: Number of new settings that are tried together; raise it to fill a cluster.
        hold: Number of consecutive evaluations for which a setting must hold the target. Default: 3.
        allow_unused_sites: Admit settings that reach the target before every site has contributed.
        set: Overrides of scenario keys.
        seed: Seed of the search and of its runs.
        threads: Number of parallel runs; 0 for one per core.
        on: Where the runs are executed, as for `study`.
        progress: Show a progress bar on a terminal.
        model: As for `simulate`. Pass it again to simulate `best`.
        dataset: Likewise.
        learner: Likewise; it needs validation data.
    """
    kept = None
    if out is None:
        kept = Kept()
        out = Path(kept.name) / "tune"
    directory = Path(out)
    changes = _store_state_dicts(dict(set or {}), directory)
    with contextlib.ExitStack() as stack:
        changes |= _named(stack, models=model, data=dataset, learners=learner)
        if isinstance(space, Mapping):
            text = json.dumps({"axes": dict(space)}, default=_plain, ensure_ascii=False)
            space = Path(stack.enter_context(tempfile.TemporaryDirectory())) / "space"
            space.write_text(text, encoding="utf-8")
        options = {
            "minimize": str(minimize),
            "budget": str(budget),
            "out": directory,
            "only": only.split(",") if isinstance(only, str) else list(only),
            "space": space,
            "candidates": _unsigned("candidates", candidates),
            "hold": None if hold is None else _unsigned("hold", hold),
            "allow_unused_sites": allow_unused_sites,
            "sets": _changes(changes),
            "seed": _unsigned("seed", seed),
            "threads": _unsigned("threads", threads),
            "engine": encode(on, is_temporary=kept is not None),
            "progress": bool(progress),
        }
        best, summary = _call(_hcddl.tune, _source(_store_state_dicts(scenario, directory)), options)
    result = json.loads((directory / "result.json").read_text(encoding="utf-8"))
    gain = result["gain"]
    factor, interval = (gain["factor"], tuple(gain["interval"])) if gain else (None, None)
    return Tuning(directory, result["verdict"], best, result["changes"], factor, interval, summary, kept)
