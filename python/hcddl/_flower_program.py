"""Where the app of a scenario runs, while it takes turns with the simulator (`python/src/flower.rs`).

An app sends its description, then a step for each report, then its results, and last `None` or its exception.
"""

from __future__ import annotations

import logging
import os
import queue
import sys
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from . import _ast_lock, _commands, _flower_version, _hcddl  # noqa: F401 (the version is checked on import)
from ._flower_app import AppRun
from ._flower_calls import survives_fork
from ._flower_cluster import Cluster
from ._flower_project import Project, flat_config
from ._flower_run import one_at_a_time
from ._jobs import Parent, new_process, seeded
from ._results import Run

_ast_lock.install()
_imported: set[str] = set()


class Turns:
    """The simulator's end of the connection."""

    def __init__(self, end: Any) -> None:
        self._end, self.receive, self.close = end, end.receive, end.close

    def step(self, report: str) -> Any:
        self._end.send(report)
        return self.receive()


def _in_own_process(plan: str) -> None:
    cluster = Cluster(plan, Parent)
    # The standard output belongs to the command's results.
    os.dup2(2, 1)
    if cluster.plan["is_quiet"]:
        logging.getLogger("flwr").setLevel(logging.WARNING)
        sys.stdout = open(os.devnull, "w", encoding="utf-8")  # noqa: SIM115 (for the life of the process)
    AppRun(cluster, cluster.plan["threads"]).execute()


class InProcesses:
    """Gives each run a process, since Flower's state is process-wide and the runs of a study overlap."""

    def check(self, plan: str) -> str:
        cluster = Cluster(plan, Parent)
        if cluster.plan["flower"]["strategy"]:
            return "{}"
        run, app = AppRun(cluster, 1), cluster.plan["flower"]["app"]
        with one_at_a_time, seeded(0):
            # This finds mistakes before anything is written, and all forks share the app's libraries.
            if app not in _imported:
                with run.loaded():
                    _imported.add(app)
        return run.description

    def start(self, plan: str) -> Turns:
        # These libraries hang in a fork once their OpenMP threads have run.
        can_fork = survives_fork() and {"xgboost", "lightgbm"}.isdisjoint(sys.modules)
        with one_at_a_time:
            process = new_process(_in_own_process, can_fork)
        try:
            process.send((0, [plan]))
            process.receive()
        except BaseException:
            process.close()
            raise
        return Turns(process)


class _Closed(BaseException):
    """The other side has ended, and reports why."""


class _End:
    def __init__(self, inbox: queue.SimpleQueue[Any], outbox: queue.SimpleQueue[Any]) -> None:
        self._inbox, self._outbox = inbox, outbox

    def send(self, message: Any) -> None:
        self._outbox.put(message)

    def receive(self) -> Any:
        if (message := self._inbox.get()) is _Closed:
            self._inbox.put(message)
            raise _Closed
        return message

    def close(self) -> None:
        self.send(_Closed)


class OnThisThread:
    """Stands for `_hcddl.simulate`, and runs the app on the caller's thread, with its variables, signals and debugger.

    Attributes:
        result: The run directory and the warnings, also if the app has raised an exception.
    """

    def __init__(self, main: Callable[[Cluster, int], None]) -> None:
        queues: list[queue.SimpleQueue[Any]] = [queue.SimpleQueue(), queue.SimpleQueue()]
        self._main, self._ours, self._theirs = main, _End(*queues), _End(*reversed(queues))
        self.result: tuple[Path, list[str]] | None = None

    def check(self, plan: str) -> Any:
        return Turns(self._theirs).step(plan)

    def start(self, plan: str) -> Turns:
        return Turns(self._theirs)

    def __call__(self, source: tuple[str, str | None], options: Mapping[str, Any], stop: Any) -> tuple[Path, list[str]]:
        cluster = None
        with ThreadPoolExecutor(1) as pool:
            simulating = pool.submit(_hcddl.simulate, source, {**options, "app": self}, stop)
            simulating.add_done_callback(lambda _: self._theirs.close())
            try:
                cluster = Cluster(self._ours.receive(), self._ours)
                self._main(cluster, options["threads"])
            except _Closed:
                pass
            finally:
                self._ours.send(None if cluster and cluster.is_finished else _Closed)
                self.result = None if simulating.exception() else simulating.result()
        return simulating.result()

    def simulate(self, scenario: _commands.Source, **options: Any) -> Run:
        """As `hcddl.simulate`."""
        _commands._here.simulate = self
        try:
            return _commands.simulate(scenario, **options)
        finally:
            vars(_commands._here).pop("simulate", None)


def with_app(
    scenario: _commands.Source | None, sets: list[str], directory: Any, num_supernodes: int | None, **maps: Any
) -> tuple[_commands.Source, dict[str, Any]]:
    """The scenario, and the changes that put these arguments into its section `flower`."""
    project = None if directory is None else Project(Path(directory))
    scenario = {"name": project.name if project else "flower"} if scenario is None else scenario
    changes: dict[str, Any] = {"flower.app": project and project.directory}
    has_size = any(
        _hcddl.is_written(_commands._source(scenario), sets, key) for key in ("topology", "flower.num_supernodes")
    )
    if num_supernodes is None and project and not has_size:
        num_supernodes = project.num_supernodes()
    if num_supernodes is not None:
        changes["flower.num_supernodes"] = _commands._unsigned("num_supernodes", num_supernodes)
    for key, values in maps.items():
        if values and _hcddl.is_written(_commands._source(scenario), sets, f"flower.{key}"):
            changes |= {f"flower.{key}.{name}": value for name, value in flat_config(values, key).items()}
        elif values:
            flat_config(values, key.replace("_", " "))
            changes[f"flower.{key}"] = values
    return scenario, changes
