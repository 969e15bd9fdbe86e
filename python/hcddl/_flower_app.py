"""Runs an unchanged ServerApp and ClientApp."""

from __future__ import annotations

import contextlib
import functools
import gc
import os
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

from flwr.app import Context, RecordDict
from flwr.clientapp import ClientApp
from flwr.common.constant import SUPERLINK_NODE_ID
from flwr.serverapp import ServerApp

from . import _commands
from ._flower_calls import execute_as_supernode
from ._flower_cluster import Worker
from ._flower_project import AppError, Project, flat_config
from ._flower_run import Settings, Simulation, one_at_a_time
from ._flower_workers import processes, server_seeded
from ._results import Kept, Run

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
    """An app with its checked scenario and configuration."""

    def __init__(
        self, app: AppSource, settings: Settings, run_config: Mapping[str, Any], node_config: NodeConfig
    ) -> None:
        self._app = Project(Path(app)) if isinstance(app, (str, os.PathLike)) else _pair(app)
        project = self._app if isinstance(self._app, Project) else None
        overrides = flat_config(run_config, "run config")
        config = project.run_config(overrides) if project else overrides
        description = {"app": project.name if project else "flower", "run_config": config, "node_config": node_config}
        super().__init__(settings, description, clients_default=project and project.num_supernodes())
        self.run.override_config = overrides
        if project:
            self.run.fab_id, self.run.fab_version = f"{project.publisher}/{project.name}", project.version
        nodes = enumerate(_node_configs(node_config, self.cluster.workers), start=SUPERLINK_NODE_ID + 1)
        self._contexts = [Context(self.run.run_id, node_id, own, RecordDict(), config) for node_id, own in nodes]

    def execute(self) -> None:
        """Loads the app and runs it."""
        with one_at_a_time, contextlib.ExitStack() as stack:
            if isinstance(self._app, Project):
                stack.enter_context(self._app.importable())
                with server_seeded(*self.cluster.plan["seeds"][1:]):
                    server, client = self._app.load("serverapp", ServerApp), self._app.load("clientapp", ClientApp)
            else:
                server, client = self._app
            # Flower forces full collections, which would scan every imported library and unshare the workers' memory.
            if not gc.get_freeze_count():
                gc.freeze()
                stack.callback(gc.unfreeze)
            submit = stack.enter_context(processes(functools.partial(execute_as_supernode, client), self.threads))
            module = getattr(server._main or server._server_fn, "__module__", "")
            packages = self._app.imported_packages() if isinstance(self._app, Project) else set()
            self.serve(server, packages | {module.partition(".")[0]}, self._contexts, submit)


def run_app(
    app: AppSource,
    scenario: _commands.Source | None = None,
    *,
    num_supernodes: int | None = None,
    run_config: Mapping[str, Any] | None = None,
    node_config: NodeConfig | None = None,
    metric_names: Mapping[str, str] | None = None,
    set: Mapping[str, Any] | None = None,
    seed: int | None = None,
    threads: int = 0,
    out: str | os.PathLike[str] | None = None,
    timeline: bool = True,
) -> Run:
    """Runs an unchanged Flower app on a simulated network and devices, like `hcddl flower`.

    Args:
        app: The directory with the app's `pyproject.toml`, or a pair `(server_app, client_app)`.
        scenario: As for `hcddl.simulate`, without the keys about models, data and policies.
        num_supernodes: The number of clients. Default: the scenario's topology, else the app's default federation.
        run_config: Overrides of the app's run config.
        node_config: Added to each client's `partition-id` and `num-partitions`: a dictionary, or a function of the
            partition id. `{partition-id}` in a string is replaced. A dictionary under a worker's name is for it alone.
        metric_names: The metrics to report as `loss` and `accuracy`, as in `{"accuracy": "top1"}`.
        set: Overrides of scenario keys.
        seed: Sets all seeds.
        threads: Worker processes for clients; 0 for one per core, 1 for this process. No result depends on it.
        out: A new directory for the run. Default: a temporary one, deleted with the returned object.
        timeline: Record each node's activity.

    Returns:
        The run. Its `summary.reason` is a failure if every training call raised an exception.

    Raises:
        ScenarioError: The scenario is invalid, or has a key that cannot apply.
        HcddlError: The app's configuration is invalid, or it waits for nodes that never join.
        Exception: Any exception of the ServerApp. Those of the ClientApp become error replies.
    """
    kept = Kept() if out is None else None
    out = Path(kept.name) / "run" if kept else out
    settings = Settings(scenario, _commands._changes(set), seed, num_supernodes, threads, out, timeline, metric_names)
    run = AppRun(app, settings, run_config or {}, node_config or {})
    run.execute()
    run.issue_warnings(stacklevel=2)
    return Run(run.directory, kept)
