"""The calls to MLflow and to Weights & Biases."""

from __future__ import annotations

import importlib
import os
import re
import time
from typing import Any

Row = dict[str, float]


def _key(name: str) -> str:
    """A name that MLflow accepts and both services group: `accuracy[peer1]` becomes `accuracy_by_node/peer1`."""
    metric, _, node = name.removesuffix("]").partition("[")
    # MLflow's file store cannot hold both a file and a folder named `accuracy`.
    parts = [metric if metric.startswith("site_") else f"{metric}_by_node", node] if node else [metric]
    return "/".join(re.sub(r"[^\w.\- ]|^\.", lambda bad: f"_{ord(bad[0]):x}", part) for part in parts)[:250]


def _metrics(row: Row) -> Row:
    return {_key(name): value for name, value in row.items() if name != "version"}


class MLflowService:
    """One run in MLflow."""

    def __init__(self, options: dict[str, Any]) -> None:
        mlflow = importlib.import_module("mlflow")
        if options["tracking_uri"]:
            mlflow.set_tracking_uri(options["tracking_uri"])
        self.options, self.entities, self.client, self.run_id = options, mlflow.entities, mlflow.MlflowClient(), ""
        self.experiment = os.environ.get("MLFLOW_EXPERIMENT_ID")
        if name := options["experiment"] or not self.experiment and os.environ.get("MLFLOW_EXPERIMENT_NAME"):
            self.experiment = mlflow.set_experiment(name).experiment_id
        self.destination = repr(("mlflow", mlflow.get_tracking_uri(), self.experiment, options["run_id"]))

    def open(self, name: str, known_id: str | None) -> str:
        """Starts or continues the run, and returns its id."""
        self.run_id = (
            self.options["run_id"]
            or known_id
            or self.client.create_run(self.experiment or "0", run_name=name).info.run_id
        )
        return self.run_id

    def describe(self, scenario: dict[str, Any]) -> None:
        status = None if self.options["run_id"] else "RUNNING"
        self.client.update_run(self.run_id, status=status, name=self.options["run_name"])
        # Parameters cannot change, and the user's own run may have some already.
        known = self.client.get_run(self.run_id).data.params
        params = [
            self.entities.Param(_key(key), str(value)) for key, value in scenario.items() if _key(key) not in known
        ]
        tags = [self.entities.RunTag(key, str(value)) for key, value in self.options["tags"].items()]
        self.client.log_batch(self.run_id, params=params, tags=tags, synchronous=True)

    def log(self, rows: list[Row]) -> None:
        now_ms = time.time_ns() // 1_000_000
        points = [
            self.entities.Metric(key, value, now_ms, int(row["version"]))
            for row in rows
            for key, value in _metrics(row).items()
        ]
        self.client.log_batch(self.run_id, metrics=points, synchronous=True)

    def close(self, outcome: str | None) -> None:
        if outcome and not self.options["run_id"]:
            self.client.set_terminated(self.run_id, outcome)


class WandBService:
    """One run in Weights & Biases."""

    def __init__(self, options: dict[str, Any]) -> None:
        self.options = options
        self.run: Any = None
        place = [options.get(key) or os.environ.get(f"WANDB_{key.upper()}") for key in ("entity", "project", "mode")]
        self.destination = repr(("wandb", place, options.get("id")))

    def open(self, name: str, known_id: str | None) -> str:
        """Starts or continues the run, and returns its id."""
        # These would describe the uploading process, not the training.
        unrelated = {"console": "off", "x_disable_stats": True, "x_disable_meta": True, "x_disable_machine_info": True}
        defaults = {"name": name, "id": known_id, "resume": "allow" if known_id else None}
        settings = unrelated | (self.options.get("settings") or {})
        self.run = importlib.import_module("wandb").init(**defaults | self.options | {"settings": settings})
        return str(self.run.id)

    def describe(self, scenario: dict[str, Any]) -> None:
        self.run.config.setdefaults(scenario)

    def log(self, rows: list[Row]) -> None:
        for row in rows:
            self.run.log(_metrics(row), step=int(row["version"]), commit=True)

    def close(self, outcome: str | None) -> None:
        self.run.finish(exit_code=0 if outcome in ("FINISHED", None) else 1)
