"""Turns what a ServerApp keeps of its rounds (`Result`, `History`) into commits, metrics and the final model."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator, Mapping
from typing import Any

import numpy as np
from flwr.app import ArrayRecord, Message
from flwr.common import Parameters, bytes_to_ndarray
from flwr.server.history import History
from flwr.serverapp.strategy import Result

from . import _flower_wire as wire
from ._flower_cluster import Cluster
from ._flower_coverage import MISSING_SITES, Coverage
from ._flower_metrics import Scores, scalars

# Where metrics were measured, in which round, and their values.
Entry = tuple[str, int, Mapping[str, Any]]


def _latest_of_result(result: Result) -> Iterator[Entry]:
    sources = {
        "train": result.train_metrics_clientapp,
        "evaluate": result.evaluate_metrics_clientapp,
        "server": result.evaluate_metrics_serverapp,
    }
    for source, rounds in sources.items():
        if rounds:
            yield source, *next(reversed(rounds.items()))


def _latest_of_history(history: History) -> Iterator[Entry]:
    sources: dict[str, dict[str, Any]] = {
        "train": history.metrics_distributed_fit,
        "evaluate": {**history.metrics_distributed, "loss": history.losses_distributed},
        "server": {**history.metrics_centralized, "loss": history.losses_centralized},
    }
    for source, series in sources.items():
        if last := {name: values[-1] for name, values in series.items() if values}:
            number = max(number for number, _ in last.values())
            yield source, number, {name: value for name, (at, value) in last.items() if at == number}


class Rounds:
    """Looks at the app whenever it uses the grid. No virtual time passes in between, so all times are exact."""

    def __init__(self, cluster: Cluster, scores: Scores) -> None:
        self._cluster, self._scores = cluster, scores
        self.version = self._streak = self._missing = 0
        self.coverage = Coverage(len(cluster.workers), cluster.plan["min_site_share"])
        self._target = cluster.plan["target"]
        self._columns: set[str] = set()
        self.read_model: Callable[[], ArrayRecord | Parameters | None] = lambda: None
        self._log: Result | History | None = None
        self._rounds_seen: dict[str, int] = {}
        self._row: dict[str, dict[str, float]] = {}
        self._model_seen: object = None
        self._model: dict[str, bytes] = {}
        self._arrays_sent: list[bytes] = []
        self._contributors: list[dict[str, int]] = []

    def follow(self, log: Result | History) -> None:
        """Follows a new log. An app may run several strategies in turn."""
        self.observe()
        self._log, self._rounds_seen = log, {}
        if isinstance(log, Result):
            self.read_model = lambda: log.arrays

    def sent(self, message: Message, *, is_first: bool) -> None:
        """Notes an instruction; `is_first` if no other one awaits its reply."""
        if self._log is None:
            # A hand-written loop shows that it has aggregated only by sending other arrays.
            if (arrays := wire.array_data(message)) and arrays != self._arrays_sent:
                self._arrays_sent = arrays
                self._commit()
        elif is_first and wire.is_training(message):
            for _ in self._contributors:
                self._cluster.command("dropped", "not aggregated")
            self._contributors = []
            self.coverage.close()
            # The version has been evaluated, and whoever follows the run may end it before the next one.
            if self._row.keys() - {"train"}:
                self._write_row()

    def contributed(self, node: int, base: int, reply: Message) -> None:
        """Notes a training result that the app has received."""
        samples = wire.examples(reply) or 0
        self._contributors.append({"node": node, "base": base, "samples": samples, "weight": 0, "loss": 0})

    def observe(self) -> None:
        """Records a new model and new metrics, and ends the run at its target."""
        model = self.read_model()
        if model and model is not self._model_seen:
            self._model_seen = model
            if isinstance(model, Parameters):
                self._model = {str(index): data for index, data in enumerate(model.tensors)}
            else:
                self._model = {name: array.data for name, array in model.items()}
            self._commit()
        if self._log is None:
            return
        latest = _latest_of_result(self._log) if isinstance(self._log, Result) else _latest_of_history(self._log)
        for source, number, metrics in latest:
            if self._rounds_seen.get(source) != number:
                self._rounds_seen[source], self._row[source] = number, scalars(metrics)
                if source == "evaluate":
                    self._missing = self.coverage.close()
        # A legacy server evaluates before its clients do.
        awaits_clients = (
            self._cluster.plan["on_validation"] and "evaluate" in self._rounds_seen.keys() - self._row.keys()
        )
        if (
            not awaits_clients
            and self._meets_target()
            and self._target["stop"]
            and self._streak + 1 >= self._target["hold"]
        ):
            self._cluster.ended = self._cluster.ended or "Target"

    def finish(self) -> dict[str, np.ndarray]:
        """Records the last round and returns the final model, if it is known."""
        self.observe()
        if self._log is None and (self.version or self._contributors):
            if self._cluster.ended is None:
                self._commit()
            self._cluster.warn(
                "the run directory has no model and no metrics, because the ServerApp has a loop of its own; "
                "keep them in a `flwr.serverapp.strategy.Result` to have them recorded"
            )
        # A run that was cut short reports its last evaluation, not the training metrics that came after it.
        if self._cluster.ended is None or self._row.keys() != {"train"}:
            self._write_row()
        self._check_metrics()
        try:
            arrays = {name: bytes_to_ndarray(data) for name, data in self._model.items() if data}
            return {name: array.astype(np.float32, casting="same_kind", copy=False) for name, array in arrays.items()}
        except (ValueError, TypeError):
            self._cluster.warn("the model is not stored in the run directory: it is not made of real NumPy arrays")
            return {}

    def _commit(self) -> None:
        if self._contributors:
            self._write_row()
            self._cluster.command("commit", sorted(self._contributors, key=lambda one: one["node"]))
            self.version, self._contributors = self.version + 1, []

    def _check_metrics(self) -> None:
        if self._target and self._cluster.ended is None and (metric := self._target["metric"]) not in self._columns:
            self._cluster.warn(
                f"the scenario has a target, but the app reports no `{metric}`, only {sorted(self._columns)}"
            )
        sources = {name.partition(".")[0] for name in self._columns}
        is_named = self._target and "." in self._target["metric"]
        if (
            self._cluster.plan["on_validation"]
            and self.version > 1
            and (is_named or not {"evaluate", "server"} <= sources)
        ):
            self._cluster.warn(
                "the same data choose and confirm the winner, so its gain may be too high; with an `evaluate_fn` and a "
                "target on `accuracy` or `loss`, the clients' evaluations choose and the server's confirm"
            )

    def _values(self) -> dict[str, float]:
        row = {f"{source}.{name}": value for source, values in self._row.items() for name, value in values.items()}
        of_clients, of_server = (self._scores.of(self._row.get(source, {})) for source in ("evaluate", "server"))
        is_named = self._target and self._target["metric"].startswith("evaluate.")
        clients_decide = is_named or self._cluster.plan["on_validation"] or of_clients.keys() - of_server.keys()
        if self._missing and "evaluate" in self._row and clients_decide:
            row[MISSING_SITES] = float(self._missing)
        return row | (of_server | of_clients if self._cluster.plan["on_validation"] else of_clients | of_server)

    def _meets_target(self) -> bool | None:
        """`None` if the current version has no such metric, or only a partial one."""
        if MISSING_SITES in self._values():
            return None
        if not self._target or (value := self._values().get(self._target["metric"])) is None:
            return None
        return bool(self._target.get("at_least", -math.inf) <= value <= self._target.get("at_most", math.inf))

    def _write_row(self) -> None:
        if (is_met := self._meets_target()) is not None:
            self._streak = self._streak + 1 if is_met else 0
        if row := self._values():
            self._columns.update(row)
            self._cluster.command(
                "metrics", {name: value if math.isfinite(value) else None for name, value in row.items()}
            )
        self._row = {}
