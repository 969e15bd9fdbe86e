"""Every built-in strategy gives what it gives on Flower's own grid and SuperLink state, with unequal clients."""

import copy
import importlib
import inspect
import random
import threading
from unittest.mock import patch

import numpy as np
import pytest
from flower_apps import IDEAL, run, server_app
from flwr.app import ArrayRecord, Context, Message, MetricRecord, RecordDict
from flwr.client import NumPyClient
from flwr.client import mod as legacy_mods
from flwr.clientapp import ClientApp
from flwr.clientapp import mod as mods
from flwr.common import ndarrays_to_parameters
from flwr.server import LegacyContext, ServerAppComponents, ServerConfig
from flwr.server import strategy as legacy
from flwr.server.superlink.fleet.vce import vce_api
from flwr.server.superlink.linkstate import in_memory_linkstate
from flwr.server.workflow import DefaultWorkflow, SecAggPlusWorkflow
from flwr.serverapp import ServerApp
from flwr.serverapp import strategy as current

import hcddl.flower
from hcddl._flower_version import identity

simulation = importlib.import_module("flwr.simulation.run_simulation")

NODES, SAMPLED, ROUNDS, SEED = 10, 8, 3, 7
SIZES = [5, 900, 40, 310, 77, 12, 150, 600, 23, 260]
START = [np.full((2, 3), 0.1, np.float32), np.zeros(3, np.float32)]
OPTIONS = {
    "fraction_train": 0.8,
    "fraction_fit": 0.8,
    "fraction_evaluate": 0.5,
    "server_momentum": 0.9,
    "proximal_mu": 0.5,
    "client_learning_rate": 0.5,
    "num_malicious_nodes": 1,
    "num_malicious_clients": 1,
    "num_nodes_to_select": 3,
    "noise_multiplier": 0.1,
    "clipping_norm": 0.3,
    "clip_norm": 0.3,
    "num_sampled_clients": SAMPLED,
}


@pytest.fixture(autouse=True)
def no_forced_collections(monkeypatch):
    """Some strategies collect garbage for every reply, which takes long once PyTorch is imported."""
    monkeypatch.setattr("gc.collect", lambda *_: 0)


def in_flower(server, clients):
    """Runs Flower's own simulation, with a direct call where it has Ray, and with the same node ids as hcddl."""
    stores, ready, lock = {}, threading.Event(), threading.Lock()
    pull = simulation.InMemoryGrid.pull_messages

    def start_nodes(state_factory, run, f_stop, **_):
        with patch.object(in_memory_linkstate, "generate_rand_int_from_bytes", side_effect=range(2, NODES + 2)):
            stores.update(vce_api._register_node_info_stores(vce_api._register_nodes(NODES, state_factory), run))
        ready.set()
        f_stop.wait()

    def answer_and_pull(grid, message_ids):
        with lock:
            for node, store in stores.items():
                for message in grid.state.get_message_ins(node, None):
                    reply = clients(copy.deepcopy(message), store.retrieve_context(grid.run.run_id))
                    vars(reply.metadata)["_message_id"] = f"reply to {message.metadata.message_id}"
                    grid.state.store_message_res(reply)
            return pull(grid, message_ids)

    def main(grid):
        assert ready.wait(60)
        random.seed(SEED)
        np.random.seed(SEED)
        server(grid, Context(1, 1, {}, RecordDict(), {}))

    with (
        identity(1),
        patch.object(simulation, "event"),
        patch.object(simulation.vce, "start_vce", start_nodes),
        patch.object(simulation.InMemoryGrid, "pull_messages", answer_and_pull),
    ):
        simulation.run_simulation(server_app(main), clients, NODES, backend_name="direct")


class Client(NumPyClient):
    def __init__(self, context):
        index = context.node_config["partition-id"]
        draw = np.random.default_rng(index)
        self.size, self.target = SIZES[index], [draw.uniform(-1, 1, one.shape).astype(np.float32) for one in START]

    def fit(self, parameters, config):
        rate = 0.5 / (1 + config.get("proximal-mu", config.get("proximal_mu", 0)))
        trained = [w + rate * (target - w) for w, target in zip(parameters, self.target, strict=True)]
        extra = {"dpfedavg_norm_bit": self.size > 100} if "dpfedavg_clip_norm" in config else {}
        return trained, self.size, {"train_loss": self.evaluate(parameters, {})[0], **extra}

    def evaluate(self, parameters, config):
        return float(np.mean((parameters[0] - self.target[0]) ** 2)), self.size, {}


def clipping(module, name):
    if "ClientSide" not in name:
        return []
    return [module.adaptiveclipping_mod if "Adaptive" in name else module.fixedclipping_mod]


def message_clients(name):
    app = ClientApp()

    @app.train(mods=clipping(mods, name))
    def train(message, context):
        arrays, size, metrics = Client(context).fit(
            message.content["arrays"].to_numpy_ndarrays(), message.content["config"]
        )
        content = {"arrays": ArrayRecord(arrays), "metrics": MetricRecord({"num-examples": size, **metrics})}
        return Message(RecordDict(content), reply_to=message)

    @app.evaluate()
    def evaluate(message, context):
        loss, size, _ = Client(context).evaluate(message.content["arrays"].to_numpy_ndarrays(), {})
        return Message(RecordDict({"metrics": MetricRecord({"num-examples": size, "loss": loss})}), reply_to=message)

    return app


def build(module, name, **given):
    known = inspect.signature(getattr(module, name)).parameters
    options = {key: value for key, value in (OPTIONS | given).items() if key in known}
    if "strategy" in known:
        options["strategy"] = build(module, "FedAvg", **given)
    if module is legacy and name == "Bulyan":
        options["to_keep"] = 0
    strategy = getattr(module, name)(**options)
    # Bulyan breaks ties by the order of replies, which in Flower is arbitrary; DPFedAvg draws noise in that order.
    if name.startswith(("Bulyan", "DPFedAvg")):
        method = "aggregate_fit" if module is legacy else "aggregate_train"
        sender = (lambda one: one[0].node_id) if module is legacy else (lambda one: one.metadata.src_node_id)
        aggregate = getattr(strategy, method)
        setattr(strategy, method, lambda number, replies, *rest: aggregate(number, sorted(replies, key=sender), *rest))
    return strategy


def for_arrays(module):
    return [
        name for name in module.__all__ if not any(word in name for word in ("Xgb", "Android", "Result", "Strategy"))
    ]


def assert_same(ours, expected, atol=1e-6):
    assert np.abs(expected[0] - START[0]).max() > 1e-3 and ours.summary.commits == ROUNDS
    for name, array in enumerate(expected):
        np.testing.assert_allclose(ours.weights[str(name)], array, rtol=0, atol=atol)


@pytest.mark.parametrize("name", for_arrays(current))
def test_a_strategy_gives_flowers_result(name):
    results, clients = [], message_clients(name)
    server = server_app(lambda grid: results.append(build(current, name).start(grid, ArrayRecord(START), ROUNDS)))
    in_flower(server, clients)
    as_app = run(server, clients, nodes=NODES, seed=SEED)
    options = {"strategy": build(current, name), "initial_arrays": ArrayRecord(START), "set": IDEAL, "seed": SEED}
    for ours in as_app, hcddl.flower.simulate(clients, clients=NODES, **options):
        assert_same(ours, results[0].arrays.to_numpy_ndarrays())
        assert ours.summary.client_fits == ROUNDS * SAMPLED
        assert ours.loss == pytest.approx(results[0].evaluate_metrics_clientapp[ROUNDS]["loss"], abs=1e-6)


def legacy_strategy(name, models):
    def evaluate(number, arrays, config):
        models.append(arrays)
        return float(np.abs(arrays[0]).mean()), {}

    return build(legacy, name, initial_parameters=ndarrays_to_parameters(START), evaluate_fn=evaluate)


@pytest.mark.parametrize("name", for_arrays(legacy))
def test_a_legacy_strategy_gives_flowers_result(name):
    models, config = [], ServerConfig(ROUNDS)
    clients = ClientApp(lambda context: Client(context).to_client(), mods=clipping(legacy_mods, name))
    server = ServerApp(server_fn=lambda _: ServerAppComponents(strategy=legacy_strategy(name, models), config=config))
    in_flower(server, clients)
    expected, ours = models[-1], run(server, clients, nodes=NODES, seed=SEED)
    assert_same(ours, expected)
    assert ours.loss == pytest.approx(np.abs(expected[0]).mean(), abs=1e-6)
    # The legacy server's clients work at the same time.
    assert ours.summary.virtual_time_s == pytest.approx(ROUNDS, abs=0.01)


def test_secure_aggregation_survives_a_dropout():
    server = ServerApp()

    @server.main()
    def main(grid, context):
        strategy = legacy.FedAvg(initial_parameters=ndarrays_to_parameters(START))
        DefaultWorkflow(SecAggPlusWorkflow(3, 2))(grid, LegacyContext(context, ServerConfig(1), strategy))

    clients = ClientApp(lambda context: Client(context).to_client(), mods=[legacy_mods.secaggplus_mod])
    ours = run(server, clients, {"faults": {"events": [{"at": "500ms", "crash": "worker3"}]}})
    fits = [Client(Context(1, 1, {"partition-id": index}, RecordDict(), {})).fit(START, {})[0][0] for index in (0, 1)]
    np.testing.assert_allclose(ours.weights["0"], np.average(fits, axis=0, weights=SIZES[:2]), atol=1e-4)
    assert (ours.summary.client_fits, ours.summary.commits) == (2, 1)
