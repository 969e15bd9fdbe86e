"""Runs an unchanged ServerApp and ClientApp."""

from __future__ import annotations

import contextlib
import functools
import gc
import os
import time
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import Any

from flwr.app import Context, RecordDict
from flwr.clientapp import ClientApp
from flwr.common.constant import SUPERLINK_NODE_ID
from flwr.serverapp import ServerApp

from ._clock import Clock, showing
from ._flower_calls import execute
from ._flower_cluster import Cluster, Worker
from ._flower_project import AppError, Project, flat_config
from ._flower_random import noting_seeds, server_seeded
from ._flower_run import Simulation, one_at_a_time
from ._flower_workers import Processes
from ._own_code import adopt

AppSource = str | os.PathLike[str] | tuple[ServerApp, ClientApp]
NodeConfig = Mapping[str, Any] | Callable[[int], Mapping[str, Any]]


def _node_configs(given: NodeConfig, workers: list[Worker]) -> list[dict[str, Any]]:
    """Each client's node config, in the order of partitions."""
    written = {} if callable(given) else given
    common = {key: value for key, value in written.items() if not isinstance(value, Mapping)}
    if unknown := sorted(written.keys() - common.keys() - {worker.name for worker in workers}):
        names = f"{workers[0].name} to {workers[-1].name}"
        raise AppError(f"node config: the table `{unknown[0]}` names no worker; the scenario has {names}")

    def of(worker: Worker) -> dict[str, Any]:
        own = given(worker.partition) if callable(given) else common | dict(written.get(worker.name, {}))
        config: dict[str, Any] = {"partition-id": worker.partition, "num-partitions": len(workers)}
        config |= flat_config(own, f"node config of {worker.name}")
        texts = {key: value for key, value in config.items() if isinstance(value, str)}
        return config | {
            key: text.replace("{partition-id}", str(config["partition-id"])) for key, text in texts.items()
        }

    return [of(worker) for worker in sorted(workers, key=lambda worker: worker.partition)]


def _pair(app: Any) -> tuple[ServerApp, ClientApp]:
    match app:
        case (ServerApp() as server, ClientApp() as client):
            return server, client
    raise TypeError(f"expected an app's directory or a pair `(server_app, client_app)`, found {app!r}")


class AppRun(Simulation):
    """The app of a scenario, or a `pair` in its place. A `node_config` function replaces the scenario's."""

    def __init__(self, cluster: Cluster, threads: int, pair: Any = None, node_config: NodeConfig | None = None) -> None:
        section = cluster.plan["flower"]
        if pair is None and section["app"] is None:
            raise AppError("`app` is missing; name the directory with the app's pyproject.toml")
        self._app = Project(Path(section["app"])) if pair is None else _pair(pair)
        project = self._app if isinstance(self._app, Project) else None
        overrides, node_config = flat_config(section["run_config"], "run config"), node_config or section["node_config"]
        config = project.run_config(overrides) if project else overrides
        for key, default in project.run_config({}).items() if project else ():
            if isinstance(config[key], str) and not isinstance(default, str):
                cluster.warn(
                    f"run config: `{key}` is the text {config[key]!r} in place of {default}; remove any quotes"
                )
        description = {"app": project.name if project else "flower", "run_config": config, "node_config": node_config}
        super().__init__(cluster, threads, description)
        self.run.override_config = overrides
        if project:
            self.run.fab_id, self.run.fab_version = f"{project.publisher}/{project.name}", project.version
        nodes = enumerate(_node_configs(node_config, cluster.workers), start=SUPERLINK_NODE_ID + 1)
        self._contexts = [Context(self.run.run_id, node_id, own, RecordDict(), config) for node_id, own in nodes]

    @contextlib.contextmanager
    def loaded(self) -> Iterator[tuple[ServerApp, ClientApp]]:
        """Imports the app."""
        if not isinstance(self._app, Project):
            yield self._app
            return
        with self._app.importable():
            # A file may note the time at which it is imported.
            at_start = Clock(lambda: 0, time.sleep, self.cluster.origin_s)
            with server_seeded(*self.cluster.plan["seeds"][1:]), showing(at_start), noting_seeds(self.client_seeds):
                with noting_seeds(self.server_seeds):
                    server = self._app.load("serverapp", ServerApp)
                client = self._app.load("clientapp", ClientApp)
            yield server, client

    def execute(self) -> None:
        """Loads the app and runs it."""
        with one_at_a_time, self.loaded() as (server, client), contextlib.ExitStack() as stack:
            adopt(getattr(server._main or server._server_fn, "__module__", "").partition(".")[0])
            # Flower forces full collections, which would scan every imported library and unshare the workers' memory.
            if not gc.get_freeze_count():
                gc.freeze()
                stack.callback(gc.unfreeze)
            workers = Processes(
                functools.partial(execute, client, as_supernode=True), self.threads, self.client_seeds, set()
            )
            stack.callback(workers.close)
            self.serve(server, self._contexts, workers.submit)
