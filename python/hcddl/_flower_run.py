"""Runs a server's main function on a virtual grid, into a run directory."""

from __future__ import annotations

import json
import os
import threading
import warnings
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any

import flwr
from flwr.app import Context, RecordDict
from flwr.common.constant import SUPERLINK_NODE_ID
from flwr.server.workflow.constant import MAIN_PARAMS_RECORD

from . import _commands, _flower_hooks
from ._errors import HcddlWarning
from ._flower_calls import Submit, cores
from ._flower_cluster import Cluster, RunEnded
from ._flower_grid import VirtualGrid
from ._flower_metrics import Scores
from ._flower_nodes import SuperNodes
from ._flower_rounds import Rounds
from ._flower_version import Run as FlowerRun
from ._flower_workers import server_seeded
from ._jobs import seed_of

# Flower's identity, our patches and the server's generators are process-wide.
one_at_a_time = threading.RLock()


@dataclass
class Settings:
    """The options that all ways to run a server share."""

    scenario: _commands.Source | None = None
    sets: list[str] = field(default_factory=list)
    seed: int | None = None
    clients: int | None = None
    threads: int = 0
    out: str | os.PathLike[str] | None = None
    timeline: bool = True
    metric_names: Mapping[str, str] | None = None


class Simulation:
    """A checked scenario, ready for an app.

    Attributes:
        directory: The run directory, once the run has ended.
        table: Its summary for a terminal.
    """

    def __init__(self, settings: Settings, description: dict[str, Any], **options: Any) -> None:
        source = {"name": description["app"]} if settings.scenario is None else settings.scenario
        about = json.dumps({"flwr": flwr.__version__, **description}, indent=2, default=repr) + "\n"
        common = {
            "sets": settings.sets,
            "seed": None if settings.seed is None else _commands._unsigned("seed", settings.seed),
            "clients": None if settings.clients is None else _commands._unsigned("num_supernodes", settings.clients),
            "clients_default": None,
            "scenario_has_rounds": False,
            "out": settings.out,
            "timeline": bool(settings.timeline),
            "description": about,
        }
        self.cluster = Cluster(_commands._source(source), common | options)
        self.threads = min(_commands._unsigned("threads", settings.threads) or cores(), len(self.cluster.workers))
        self._scores = Scores(settings.metric_names, self.cluster.warn)
        # The top bit gives every id the same encoded size.
        self.run = FlowerRun.create_empty(seed_of(*self.cluster.plan["seeds"]) | 1 << 62)
        self.directory = self.table = ""

    def serve(
        self, main: Callable[[VirtualGrid, Context], None], packages: set[str], clients: list[Context], submit: Submit
    ) -> None:
        """Runs `main`. The run directory is completed however it ends."""
        cluster = self.cluster
        nodes, rounds = SuperNodes(cluster, clients, submit), Rounds(cluster, self._scores)
        grid = VirtualGrid(cluster, nodes, rounds, self.run)
        context = Context(self.run.run_id, SUPERLINK_NODE_ID, {}, RecordDict(), dict(clients[0].run_config))
        # Flower's workflows keep the model here.
        rounds.read_model = lambda: context.state.array_records.get(MAIN_PARAMS_RECORD)
        cluster.start()
        try:
            with one_at_a_time, _flower_hooks.installed(grid, packages), server_seeded(*cluster.plan["seeds"][1:]):
                grid.sleep(0)
                main(grid, context)
        except RunEnded:
            pass
        except KeyboardInterrupt:
            cluster.ended = "Interrupted"
            raise
        except BaseException as error:
            if not isinstance(error, SystemExit) or error.code:
                cluster.ended = {"Failed": f"{type(error).__name__}: {error}"}
            raise
        finally:
            model = rounds.finish()
            self._report_exceptions(nodes)
            self.directory, self.table = cluster.finish(model)

    def _report_exceptions(self, nodes: SuperNodes) -> None:
        for kind, reasons in nodes.exceptions.items():
            self.cluster.warn(f"{len(reasons)} `{kind}` calls of the ClientApp raised exceptions, first {reasons[0]}")
            # Strategies send `evaluate` messages by default, also to apps that only train.
            if kind not in nodes.succeeded and (kind != "evaluate" or not nodes.succeeded):
                self.cluster.ended = self.cluster.ended or {"Failed": f"every `{kind}` call failed, first {reasons[0]}"}

    def issue_warnings(self, stacklevel: int) -> None:
        """Issues the run's warnings; `stacklevel` counts from the caller."""
        for text in self.cluster.warnings:
            warnings.warn(text, HcddlWarning, stacklevel=stacklevel + 1)
