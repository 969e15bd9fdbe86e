"""Runs a server's main function on a virtual grid."""

from __future__ import annotations

import json
import threading
from collections.abc import Callable
from typing import Any

import flwr
from flwr.app import Context, RecordDict
from flwr.common.constant import SUPERLINK_NODE_ID
from flwr.server.workflow.constant import MAIN_PARAMS_RECORD

from . import _flower_hooks
from ._flower_calls import Submit, cores
from ._flower_cluster import Cluster, RunEnded
from ._flower_grid import VirtualGrid
from ._flower_metrics import Scores
from ._flower_nodes import SuperNodes
from ._flower_random import States, digest, server_seeded
from ._flower_rounds import Rounds
from ._flower_version import Run as FlowerRun
from ._jobs import seed_of

# Flower's identity, our patches and the server's generators are process-wide.
one_at_a_time = threading.RLock()


class Simulation:
    """A checked scenario, ready for an app.

    Attributes:
        description: The text of `flower.json`.
        server_seeds: The generators that importing the ServerApp has seeded; `client_seeds` likewise.
    """

    def __init__(self, cluster: Cluster, threads: int, description: dict[str, Any]) -> None:
        self.cluster, self.threads = cluster, min(threads or cores(), len(cluster.workers))
        self.description = json.dumps({"flwr": flwr.__version__, **description}, indent=2, default=repr) + "\n"
        self._scores = Scores(cluster.plan["flower"]["metric_names"], cluster.warn)
        # The top bit gives every id the same encoded size.
        self.run = FlowerRun.create_empty(seed_of(*cluster.plan["seeds"]) | 1 << 62)
        self.server_seeds: States = {}
        self.client_seeds: States = {}

    def serve(self, main: Callable[[VirtualGrid, Context], None], clients: list[Context], submit: Submit) -> None:
        """Runs `main`. The run is completed however it ends."""
        cluster, (data, init, sampling) = self.cluster, self.cluster.plan["seeds"]
        seed = seed_of(data, digest(self.client_seeds)) if self.client_seeds else data
        nodes, rounds = SuperNodes(cluster, clients, submit, seed), Rounds(cluster, self._scores)
        grid = VirtualGrid(cluster, nodes, rounds, self.run)
        context = Context(self.run.run_id, SUPERLINK_NODE_ID, {}, RecordDict(), dict(clients[0].run_config))
        # Flower's workflows keep the model here.
        rounds.read_model = lambda: context.state.array_records.get(MAIN_PARAMS_RECORD)
        cluster.start(self.description)
        try:
            with one_at_a_time, _flower_hooks.installed(grid), server_seeded(init, sampling, self.server_seeds):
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
                # No result will carry the warnings, and they may name the cause.
                vars(error).setdefault("__notes__", []).extend(f"hcddl: {text}" for text in cluster.warnings)
            raise
        finally:
            model = rounds.finish()
            self._report_exceptions(nodes)
            cluster.finish(model)

    def _report_exceptions(self, nodes: SuperNodes) -> None:
        for kind, reasons in nodes.exceptions.items():
            self.cluster.warn(f"{len(reasons)} `{kind}` calls of the ClientApp raised exceptions, first {reasons[0]}")
            # Strategies send `evaluate` messages by default, also to apps that only train.
            if kind not in nodes.succeeded and (kind != "evaluate" or not nodes.succeeded):
                self.cluster.ended = self.cluster.ended or {"Failed": f"every `{kind}` call failed, first {reasons[0]}"}
