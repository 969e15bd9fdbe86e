"""Small Flower apps for the tests."""

import numpy as np
from flwr.app import Array, ArrayRecord, Message, MetricRecord, RecordDict
from flwr.clientapp import ClientApp
from flwr.serverapp import ServerApp

import hcddl.flower

# A training call takes one second, and nothing else takes time.
IDEAL = {"devices": {"default": {"name": "fixed", "step_time": "1s"}}}


def model(*values):
    return ArrayRecord({"w": Array(np.float32(values))})


def client_app(fit=lambda w, context, config: w + 1, scores=lambda w, context: {"loss": float(w[0])}):
    app = ClientApp()

    @app.train()
    def train(message, context):
        w = fit(message.content["arrays"]["w"].numpy(), context, message.content.get("config"))
        metrics = MetricRecord({"num-examples": 1 + context.node_config["partition-id"], "train_loss": 2.0})
        return Message(RecordDict({"arrays": model(*w), "metrics": metrics}), reply_to=message)

    @app.evaluate()
    def evaluate(message, context):
        metrics = MetricRecord({"num-examples": 1, **scores(message.content["arrays"]["w"].numpy(), context)})
        return Message(RecordDict({"metrics": metrics}), reply_to=message)

    return app


def count_calls(w, context, config):
    state = context.state.setdefault("seen", MetricRecord({"calls": 0}))
    state["calls"] += 1
    return w + state["calls"]


def server_app(main):
    app = ServerApp()
    app.main()(lambda grid, context: main(grid))
    app._main.__module__ = main.__module__
    return app


def run(main, clients=None, scenario=None, nodes=3, **options):
    apps = main if isinstance(main, ServerApp) else server_app(main), clients or client_app()
    return hcddl.flower.run_app(apps, IDEAL | (scenario or {}), num_supernodes=nodes, **{"threads": 1, **options})
