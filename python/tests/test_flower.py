"""Clients of Flower, where it is installed."""

import numpy as np
import pytest

pytest.importorskip("flwr", reason="Flower is not installed")

from flwr.app import ArrayRecord, Message, MetricRecord, RecordDict  # noqa: E402
from flwr.client import NumPyClient  # noqa: E402
from flwr.clientapp import ClientApp  # noqa: E402
from flwr.serverapp.strategy import FedAdam, FedAvg, FedMedian  # noqa: E402

import hcddl  # noqa: E402
import hcddl.flower  # noqa: E402

WANTED = np.arange(5.0)


class Client(NumPyClient):
    """Linear regression on measurements of its own."""

    def __init__(self, number):
        self.x = np.random.default_rng(number).normal(size=(40, 5))
        self.y = self.x @ WANTED

    def get_parameters(self, config):
        return [np.zeros(5)]

    def fit(self, parameters, config):
        w = parameters[0].copy()
        for _ in range(5):
            w -= 0.1 * self.x.T @ (self.x @ w - self.y) / len(self.y)
        return [w], len(self.y), {}

    def evaluate(self, parameters, config):
        return float(((self.x @ parameters[0] - self.y) ** 2).mean()), len(self.y), {"accuracy": 0.25}


def client_fn(context):
    return Client(context.node_config["partition-id"]).to_client()


app = ClientApp()


@app.train()
def train(message, context):
    client = Client(context.node_config["partition-id"])
    arrays, samples, _ = client.fit(message.content["arrays"].to_numpy_ndarrays(), {})
    metrics = MetricRecord({"num-examples": samples, "train_loss": 0.5})
    return Message(RecordDict({"arrays": ArrayRecord(arrays), "metrics": metrics}), reply_to=message)


@app.evaluate()
def evaluate(message, context):
    client = Client(context.node_config["partition-id"])
    loss, samples, _ = client.evaluate(message.content["arrays"].to_numpy_ndarrays(), {})
    metrics = MetricRecord({"num-examples": samples, "eval_loss": loss, "eval_acc": 0.25})
    return Message(RecordDict({"metrics": metrics}), reply_to=message)


def test_both_kinds_of_client_give_the_same():
    old = hcddl.flower.simulate(client_fn, clients=4, set={"training.rounds": 10})
    new = hcddl.flower.simulate(app, clients=4, set={"training.rounds": 10}, initial_arrays=[np.zeros(5)])
    assert old.loss < 0.01 and old.accuracy == 0.25
    assert old.summary.weight_digest == new.summary.weight_digest
    # As the quickstarts for NumPy, scikit-learn and JAX have it.
    wrapped = hcddl.flower.simulate(ClientApp(client_fn=client_fn), clients=4, set={"training.rounds": 10}, initial_arrays=[np.zeros(5)])
    assert wrapped.summary.weight_digest == new.summary.weight_digest
    assert (wrapped.loss, wrapped.accuracy) == (old.loss, old.accuracy)


@pytest.mark.parametrize("policy", ["fedbuff(2)", "fedasync", "async"])
def test_clients_meet_policies_that_flower_does_not_have(policy):
    scenario = {
        "topology": "flat(4)",
        "training": {"rounds": 90},
        "tiers": {"global": {"policy": policy, "optimizer": "sgd(0.5)"}},
        "devices": {"default": {"name": "fixed", "step_time": "1s"}, "slowdown": {"worker4": 8}},
    }
    run = hcddl.flower.simulate(client_fn, scenario)
    assert run.loss < 0.1 and run.summary.staleness["max"] > 0


@pytest.mark.parametrize("strategy", [FedAvg, FedMedian, lambda: FedAdam(eta=0.5)])
def test_strategies_combine_rounds(strategy):
    run = hcddl.flower.simulate(app, clients=4, strategy=strategy(), initial_arrays=[np.zeros(5)], set={"training.rounds": 40})
    assert run.loss < 0.1 * run.metrics["loss"][0].as_py()


def test_fedavg_is_fedavg():
    ours = hcddl.flower.simulate(app, clients=4, initial_arrays=[np.zeros(5)], set={"training.rounds": 5})
    theirs = hcddl.flower.simulate(app, clients=4, strategy=FedAvg(), initial_arrays=[np.zeros(5)], set={"training.rounds": 5})
    assert np.allclose(ours.weights["array0"], theirs.weights["array0"], atol=1e-5)
