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
        self.version = 0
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

    def contributed(self, node: int, base: int, reply: Message) -> None:
        """Notes a training result that the app has received."""
        samples = wire.examples(reply) or 0
        self._contributors.append({"node": node, "base": base, "samples": samples, "weight": 0, "loss": 0})

    def observe(self) -> None:
        """Records a new model and new metrics, and ends the run at the target accuracy."""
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
        target = self._cluster.plan["stop"]["target_accuracy"]
        if target is not None and self._score().get("accuracy", -1) >= target:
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
        has_target = self._cluster.plan["stop"]["target_accuracy"] is not None
        if has_target and self._cluster.ended is None and "accuracy" not in self._score():
            self._cluster.warn("`training.target_accuracy` is set, but the last round reports no `accuracy`")
        # A run that was cut short reports its last evaluation, not the training metrics that came after it.
        if self._cluster.ended is None or self._row.keys() != {"train"}:
            self._write_row()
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

    def _score(self) -> dict[str, float]:
        return self._scores.of(self._row.get("evaluate", {})) | self._scores.of(self._row.get("server", {}))

    def _write_row(self) -> None:
        row = {f"{source}.{name}": value for source, values in self._row.items() for name, value in values.items()}
        if row := row | self._score():
            finite = {name: value if math.isfinite(value) else None for name, value in row.items()}
            self._cluster.command("metrics", finite)
        self._row = {}
