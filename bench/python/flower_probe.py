"""Wraps one of Flower's example apps for flower_examples.py: local data, fixed seeds, and its results in a file."""

import importlib
import json
import os
import random
from pathlib import Path
from typing import Any
from unittest.mock import patch

import numpy as np
import torch
from flwr.app import Context, Message
from flwr.clientapp import ClientApp
from flwr.common import parameters_to_ndarrays
from flwr.server.strategy import FedAvg
from flwr.serverapp import Grid, ServerApp
from flwr.serverapp.strategy import Strategy

PACKAGE = Path(__file__).parent.name
server = ServerApp()


def seed(value: int) -> None:
    random.seed(0)
    np.random.seed(value)
    torch.manual_seed(value)
    torch.set_num_threads(1)


class Seeded(ClientApp):
    """Flower seeds nothing, so two of its own runs would differ."""

    def __call__(self, message: Message, context: Context) -> Message:
        app: ClientApp = importlib.import_module(f"{PACKAGE}.client_app").app
        seed(int(context.node_config["partition-id"]))
        return app(message, context)


client = Seeded()


@server.main()
def main(grid: Grid, context: Context) -> None:
    app, start, aggregate = importlib.import_module(f"{PACKAGE}.server_app").app, Strategy.start, FedAvg.aggregate_fit
    found: dict[str, Any] = {}

    def note_result(*arguments: Any, **options: Any) -> Any:
        result = start(*arguments, **options)
        for metrics in (
            result.train_metrics_clientapp,
            result.evaluate_metrics_clientapp,
            result.evaluate_metrics_serverapp,
        ):
            found.update(metrics[max(metrics)] if metrics else {})
        return result

    def note_round(strategy: FedAvg, number: int, results: Any, failures: Any) -> Any:
        model, metrics = aggregate(strategy, number, results, failures)
        arrays = parameters_to_ndarrays(model) if model else []
        found[f"updates in round {number}"] = len(results)
        found["norm"] = float(np.linalg.norm([np.linalg.norm(array.astype(float).ravel()) for array in arrays]))
        for _, result in results:
            if "dataset_name" in result.metrics:
                found[f"loss on {result.metrics['dataset_name']}"] = result.metrics["loss"]
        return model, metrics

    seed(0)
    with patch.object(Strategy, "start", note_result), patch.object(FedAvg, "aggregate_fit", note_round):
        app(grid, context)
    Path(os.environ["PROBE_RESULT"]).write_text(json.dumps(found))
    print("finished")
