"""The process behind a tracker: copies a run's evaluations until its standard input ends.

Its last line on standard output says why it failed.
"""

from __future__ import annotations

import contextlib
import csv
import hashlib
import json
import os
import signal
import sys
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from ._hcddl import run_state, yaml_as_json
from ._tracking_services import MLflowService, Row, WandBService
from ._unfinished import metrics_path

_INTERVAL_S = 0.5
_RETRY_S = 5.0
_BATCH_ROWS = 200


class Evaluations:
    """A position in a metrics file that grows, and is rewritten when it gains a column or the run is resumed."""

    def __init__(self, run: Path) -> None:
        self.run, self.offset, self.last_line = run, 0, b""

    def read(self) -> list[Row]:
        """The next rows. After a rewrite they start from the first."""
        with metrics_path(self.run).open("rb") as file:
            header = file.readline()
            if not header.endswith(b"\n"):
                return []
            file.seek(self.offset)
            if file.readline() != self.last_line:
                file.seek(len(header))
            lines = [header]
            while len(lines) <= _BATCH_ROWS and (line := file.readline()).endswith(b"\n"):
                lines.append(line)
                self.offset, self.last_line = file.tell() - len(line), line
        rows = csv.DictReader(line.decode() for line in lines)
        return [{name: float(value) for name, value in row.items() if value} for row in rows]


def _flatten(value: Any, path: str = "") -> Iterator[tuple[str, Any]]:
    if isinstance(value, dict):
        for key, item in value.items():
            yield from _flatten(item, f"{path}.{key}" if path else str(key))
    else:
        yield path, value


def _outcome(run: Path) -> str | None:
    """How the run ended, in MLflow's words; `None` if it goes on."""
    state = run_state(run)
    if state != "ended":
        return {"killed": "KILLED", "incomplete": "FAILED"}.get(state)
    reason = json.loads((run / "summary.json").read_bytes())["reason"]
    return "FAILED" if isinstance(reason, dict) else "KILLED" if reason == "Interrupted" else "FINISHED"


class Copier:
    """Copies a run to a service. A bookmark in the run directory lets a later process continue the same tracked run."""

    def __init__(self, run: Path, service: MLflowService | WandBService) -> None:
        self.run, self.service, self.evaluations = run, service, Evaluations(run)
        scenario = dict(_flatten(json.loads(yaml_as_json((run / "plan.yml").read_text("utf-8")))))
        self.path = run / "trackers" / f"{hashlib.sha256(service.destination.encode()).hexdigest()[:16]}.json"
        self.bookmark: dict[str, Any] = {"id": None, "version": -1}
        with contextlib.suppress(FileNotFoundError, ValueError):
            self.bookmark.update(json.loads(self.path.read_bytes()))
        self._save(id=service.open(str(scenario.get("name", run.name)), self.bookmark["id"]))
        service.describe(scenario)

    def _save(self, **changes: Any) -> None:
        self.bookmark.update(changes)
        self.path.parent.mkdir(exist_ok=True)
        partial = self.path.with_suffix(".part")
        partial.write_text(json.dumps(self.bookmark))
        partial.replace(self.path)

    def copy(self) -> None:
        while rows := self.evaluations.read():
            if new := [row for row in rows if row["version"] > self.bookmark["version"]]:
                self.service.log(new)
                self._save(version=int(new[-1]["version"]))


def _await_end(ended: threading.Event, timeout_s: float) -> None:
    os.read(0, 1)
    ended.set()
    # If the parent was killed, nobody else enforces the timeout.
    signal.alarm(int(timeout_s) + 5)


def main(run: Path, library: str, options: dict[str, Any], timeout: float) -> int:
    """Returns the exit code."""
    problems, sys.stdout = sys.stdout, sys.stderr
    ended, copier, has_failed = threading.Event(), None, False
    threading.Thread(target=_await_end, args=(ended, timeout), daemon=True).start()
    while True:
        is_last = ended.wait(_RETRY_S if has_failed and copier is None else _INTERVAL_S)
        try:
            if metrics_path(run).is_file():
                copier = copier or Copier(run, (MLflowService if library == "mlflow" else WandBService)(options))
                copier.copy()
            if is_last:
                return _close(run, copier)
        except Exception as error:  # noqa: BLE001 - the libraries raise whatever their stores and transports do
            problem = " ".join(f"{type(error).__name__}: {error}".split())[:500]
            print(problem, file=problems, flush=True)
            if is_last:
                return 1
            if not has_failed:
                print(f"warning: {library} will be retried while training continues: {problem}")
            copier, has_failed = None, True


def _close(run: Path, copier: Copier | None) -> int:
    if copier is None:
        raise FileNotFoundError(f"no run was written to `{run}`")
    copier.service.close(_outcome(run))
    if run_state(run) == "detached":
        raise RuntimeError("the deployment is detached; `hcddl deploy watch` or `fetch` gets its results")
    return 0


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1]), **json.loads(os.environ.pop("HCDDL_TRACKER"))))
