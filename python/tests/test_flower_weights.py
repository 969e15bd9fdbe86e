"""Clients are weighted by the example counts that they report. Flower's own aggregation is the oracle."""

import numpy as np
import pytest

pytest.importorskip("flwr", reason="Flower is not installed")

from flwr.app import ArrayRecord, Message, MetricRecord, RecordDict
from flwr.client import NumPyClient
from flwr.clientapp import ClientApp
from flwr.serverapp.strategy import FedAvg
from flwr.serverapp.strategy.strategy_utils import aggregate_arrayrecords, aggregate_metricrecords

import hcddl
import hcddl.flower

KEY = "num-examples"
START = np.zeros(2, dtype=np.float32)
TARGETS = np.float32([[1, 0], [0, 1], [-1, 0.5], [0.25, -1]])
# One row for each round, one count for each client.
UNEQUAL = [[10, 990, 70, 300]] * 3
CHANGING = [[10, 990, 70, 300], [500, 0, 1, 20], [0, 0, 7, 3]]
FEDAVG = {"policy": "fedavg"}
TREE = {"name": "tree", "fanout": [2, 2]}


def step(client, model):
    return (model + TARGETS[client]) / 2


def reply(model, metrics):
    return RecordDict({"arrays": ArrayRecord([model]), "metrics": MetricRecord(metrics)})


def scores(client):
    return {"loss": 1.0 + client, "accuracy": client / 4}


def message_app(counts, key=KEY, extra=None):
    app = ClientApp()

    @app.train()
    def train(message, context):
        client = context.node_config["partition-id"]
        count = counts[(message.content["config"]["server-round"] - 1) % len(counts)][client]
        model = step(client, message.content["arrays"].to_numpy_ndarrays()[0])
        return Message(reply(model, {**(extra or {}), key: count}), reply_to=message)

    @app.evaluate()
    def evaluate(message, context):
        client = context.node_config["partition-id"]
        count = counts[-1][client]
        metrics = scores(client) if count else {"loss": float("nan")}
        record = MetricRecord({**(extra or {}), key: count, **metrics})
        return Message(RecordDict({"metrics": record}), reply_to=message)

    return app


def client_fn(counts):
    class Client(NumPyClient):
        def __init__(self, client):
            self.client = client

        def fit(self, parameters, config):
            count = counts[(config["server_round"] - 1) % len(counts)][self.client]
            return [step(self.client, parameters[0])], count, {}

        def evaluate(self, parameters, config):
            metrics = scores(self.client)
            return metrics.pop("loss"), counts[-1][self.client], metrics

    return lambda context: Client(context.node_config["partition-id"]).to_client()


def legacy_app(counts):
    return ClientApp(client_fn=client_fn(counts))


def simulate(app, tiers=None, topology="flat(4)", rounds=3, **options):
    scenario = {"topology": topology, "training": {"rounds": rounds}, "tiers": tiers or {"global": FEDAVG}}
    return hcddl.flower.simulate(app, scenario, initial_arrays=[START], **options)


def flower_mean(models, counts):
    replies = [reply(model, {KEY: count}) for model, count in zip(models, counts, strict=True)]
    return aggregate_arrayrecords(replies, KEY).to_numpy_ndarrays()[0]


def flower_fedavg(counts, clients=range(4)):
    model = START
    for row in counts:
        model = flower_mean([step(client, model) for client in clients], [row[client] for client in clients])
    return model


def assert_model(run, expected):
    np.testing.assert_allclose(run.weights["array0"], expected, atol=1e-6)


def assert_matches_flower(run, counts):
    assert_model(run, flower_fedavg(counts))
    replies = [reply(START, {KEY: count, **scores(client)}) for client, count in enumerate(counts[-1])]
    assert {"loss": run.loss, "accuracy": run.accuracy} == pytest.approx(dict(aggregate_metricrecords(replies, KEY)))


@pytest.mark.parametrize("strategy", [None, FedAvg])
@pytest.mark.parametrize("make", [message_app, client_fn, legacy_app])
def test_counts_may_change_by_round_and_be_zero(make, strategy):
    assert_matches_flower(simulate(make(CHANGING), strategy=strategy and strategy()), CHANGING)


def test_the_strategy_names_the_weight():
    app = message_app(CHANGING, key="accepted", extra={KEY: 5})
    assert_matches_flower(simulate(app, strategy=FedAvg(weighted_by_key="accepted")), CHANGING)


def test_a_similar_metric_is_not_the_count():
    assert_matches_flower(simulate(message_app(UNEQUAL, extra={"val-num-examples": 5})), UNEQUAL)


@pytest.mark.parametrize("strategy", [None, FedAvg])
def test_a_round_without_examples_changes_nothing(strategy):
    run = simulate(message_app([*UNEQUAL[:2], [0] * 4]), strategy=strategy and strategy())
    assert_model(run, flower_fedavg(UNEQUAL[:2]))
    assert run.loss is None or np.isnan(run.loss)


@pytest.mark.parametrize("strategy", [None, FedAvg])
@pytest.mark.parametrize("row", CHANGING)
def test_a_tree_gives_the_flat_mean(row, strategy):
    tiers = {"global": FEDAVG, "local": FEDAVG}
    assert_matches_flower(simulate(message_app([row]), tiers, TREE, strategy=strategy and strategy()), [row] * 3)


def test_more_local_rounds_do_not_make_a_cluster_heavier():
    tiers = {"global": FEDAVG, "local": FEDAVG, "local1": {"policy": "fedavg", "uplink": {"push": "every(3)"}}}
    clusters = [flower_fedavg(UNEQUAL, [0, 1]), flower_fedavg(UNEQUAL[:1], [2, 3])]
    assert_model(simulate(message_app(UNEQUAL), tiers, TREE, rounds=1), flower_mean(clusters, [1000, 370]))


@pytest.mark.parametrize(
    ("tier", "strategy"),
    [
        ({"policy": "k_async(4)", "optimizer": "sgd(1)"}, None),
        ({"policy": "fedbuff(4)", "fold": "weighted"}, None),
        ({"policy": "fedbuff(4)"}, FedAvg),
    ],
)
def test_asynchronous_buffers_are_weighted(tier, strategy):
    devices = {"devices.default": {"name": "fixed", "step_time": "1s"}}
    run = simulate(message_app(UNEQUAL), {"global": tier}, rounds=1, strategy=strategy and strategy(), set=devices)
    assert_matches_flower(run, UNEQUAL[:1])


def test_a_staleness_discount_does_not_round_a_count_to_zero():
    seen = []

    class Spy(FedAvg):
        def aggregate_train(self, server_round, replies):
            seen.extend(one.content["metrics"][KEY] for one in replies)
            return super().aggregate_train(server_round, replies)

    simulate(message_app([[1] * 4]), {"global": {"policy": "fedbuff(2)"}}, strategy=Spy())
    assert 0 < min(seen) < 1


@pytest.mark.parametrize(
    ("tier", "advice"),
    [
        ({"policy": "fedavg", "secure": {}}, "fold: mean"),
        ({"policy": {"name": "fedavg", "fraction": 0.5}, "select": "by_samples"}, "select: uniform"),
    ],
)
def test_settings_that_need_counts_in_advance_refuse_unequal_ones(tier, advice):
    assert simulate(message_app([[40] * 4]), {"global": tier}).weights["array0"].any()
    with pytest.raises(ValueError, match=advice):
        simulate(message_app(UNEQUAL), {"global": tier})
    assert simulate(message_app(UNEQUAL), {"global": tier | dict([advice.split(": ")])}).weights["array0"].any()


@pytest.mark.parametrize("count", [-1, 0.5, float("nan"), float("inf"), [1, 2]])
def test_a_bad_count_names_its_client(count):
    with pytest.raises(ValueError, match="partition-id 2 has `num-examples` ="):
        simulate(message_app([[1, 1, count, 1]]))


def test_a_missing_count_is_reported():
    app = message_app(UNEQUAL, key="size")
    with pytest.warns(hcddl.HcddlWarning, match="without `num-examples`"):
        assert_matches_flower(simulate(app), [[1] * 4] * 3)
    with pytest.raises(ValueError, match="no metric `rows`"):
        simulate(app, strategy=FedAvg(weighted_by_key="rows"))
