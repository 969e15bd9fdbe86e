"""Flower clients under hcddl's policies: strategies, metrics, parallel calls and resuming."""

import itertools
import random
import threading

import numpy as np
import pytest
from flower_apps import IDEAL, client_app, count_calls, model
from flwr.app import ArrayRecord, Message, MetricRecord, RecordDict
from flwr.clientapp import ClientApp
from flwr.serverapp import strategy as strategies

import hcddl.flower

# The same rounds as by default, but led by hcddl's policy.
BY_POLICY = {"tiers.global.max_norm": 1e9}


@pytest.fixture(autouse=True)
def no_forced_collections(monkeypatch):
    """Some strategies collect garbage for every reply, which takes long once PyTorch is imported."""
    monkeypatch.setattr("gc.collect", lambda *_: 0)


def simulate(app, changes=None, **options):
    options = {"clients": 4, "initial_arrays": model(0), "threads": 1, **options}
    return hcddl.flower.simulate(app, set=IDEAL | (changes or {}), **options)


@pytest.mark.parametrize(("changes", "fraction", "calls"), [({}, 0.5, 6), (BY_POLICY, 1.0, 12)])
def test_the_strategy_samples_and_configures(changes, fraction, calls):
    seen = []
    app = client_app(lambda w, _, config: seen.append((config["proximal-mu"], config["lr"])) or w)
    strategy = strategies.FedProx(fraction_train=fraction, proximal_mu=3.0)
    run = simulate(app, changes, strategy=strategy, config=lambda number: {"lr": number})
    assert seen[:calls] == sorted([(3.0, 1), (3.0, 2), (3.0, 3)] * (calls // 3)) and run.summary.client_fits == calls


@pytest.mark.parametrize(
    "make",
    [
        lambda: strategies.FedAvgM(server_momentum=0.5),
        lambda: strategies.QFedAvg(0.5),
        lambda: strategies.DifferentialPrivacyServerSideFixedClipping(strategies.FedAvg(), 0.0, 1.5, 4),
        strategies.FedYogi,
    ],
)
def test_a_stateful_strategy_gives_the_same_as_a_policys_aggregator(make):
    app = client_app(lambda w, context, _: (w + context.node_id) / 2)
    led, aggregated = (simulate(app, changes, strategy=make()).weights["w"] for changes in ({}, BY_POLICY))
    assert aggregated == pytest.approx(led, abs=1e-6) and led > 0


class Decaying(strategies.FedAvg):
    def configure_train(self, server_round, arrays, config, grid):
        config["lr"] = 1 / server_round
        return super().configure_train(server_round, arrays, config, grid)


@pytest.mark.parametrize(
    ("strategy", "message"),
    [
        (strategies.FedAvg(fraction_train=0.5), "samples 2 of 4"),
        (strategies.FedAvg(min_available_nodes=5), "waits for more"),
        (Decaying(), "changes its instructions in round 2"),
    ],
)
def test_what_a_policy_cannot_follow_is_refused(strategy, message):
    with pytest.raises(hcddl.HcddlError, match=message):
        simulate(client_app(), {"tiers.global.policy": "fedbuff(2)"}, strategy=strategy)


@pytest.mark.parametrize("strategy", [None, strategies.FedAvg()])
def test_metrics_are_taken_by_name(strategy):
    def scored(metrics, **options):
        return simulate(client_app(scores=lambda *_: metrics), strategy=strategy, **options)

    similar = {"aux_loss": 7.0, "top3_acc": 0.75}
    run = scored({**similar, "loss": 2.0, "accuracy": 0.25})
    assert (run.loss, run.accuracy, run.summary.metrics["evaluate.top3_acc"]) == (2.0, 0.25, 0.75)
    with pytest.warns(hcddl.HcddlWarning, match="top3_acc.*metric_names"):
        assert scored(similar).accuracy is None
    assert scored(similar, metric_names={"accuracy": "top3_acc"}).accuracy == 0.75


def test_arrays_are_matched_by_name():
    app = ClientApp()

    @app.train()
    def train(message, context):
        arrays = ArrayRecord(dict(reversed(message.content["arrays"].items())))
        return Message(RecordDict({"arrays": arrays, "metrics": MetricRecord({"num-examples": 1})}), reply_to=message)

    run = simulate(app, initial_arrays={"a": np.ones(1), "b": np.zeros(1)}, evaluate_fn=lambda *_: (0.0, {}))
    assert (run.weights["a"], run.weights["b"]) == (1, 0)


@pytest.mark.parametrize("strategy", [None, strategies.FedAvg()])
def test_an_unknown_cost_is_a_warning(strategy):
    with pytest.warns(hcddl.HcddlWarning, match="step_time"):
        simulate(client_app(), {"devices": {"default": "pi-4b"}}, strategy=strategy)


@pytest.mark.parametrize("strategy", [None, strategies.FedAvg()])
def test_clients_train_at_the_same_time(strategy):
    together, calls, met = threading.Barrier(2, timeout=60), itertools.count(), []

    def fit(w, context, config):
        if config["server-round"] == 2 and next(calls) < 2:
            met.append(together.wait())
        return w

    simulate(client_app(fit), {"evaluation.at_start": False}, strategy=strategy, threads=4)
    assert sorted(met) == [0, 1]


@pytest.mark.parametrize("strategy", [None, strategies.FedAvg(fraction_train=0.75)])
@pytest.mark.parametrize("first_draw", [1, 2])
def test_random_clients_repeat_on_any_number_of_threads(strategy, first_draw):
    app = client_app(lambda w, _, config: w + (random.random() if config["server-round"] >= first_draw else 0))
    runs = [simulate(app, strategy=strategy, threads=threads, seed=seed) for threads, seed in [(1, 1), (3, 1), (1, 2)]]
    assert runs[0].weights["w"] == runs[1].weights["w"] != runs[2].weights["w"]


def test_an_evaluation_sees_the_state_of_its_round():
    app = client_app(count_calls, lambda w, context: {"loss": context.state.get("seen", {"calls": 0})["calls"]})
    assert simulate(app, {"evaluation.every": 1}, threads=2).metrics["loss"].to_pylist() == [0, 1, 2, 3]


def test_a_resumed_run_keeps_the_clients_state(tmp_path, monkeypatch):
    stop, changes = threading.Event(), {"tiers.global.policy": "fedbuff(2)", "training.rounds": 12}
    noticed = threading.Event()

    def fit(w, context, config):
        if config["server-round"] > 3 and not noticed.is_set():
            stop.set()
            assert noticed.wait(60)
        return count_calls(w, context, config)

    class Stop:
        asked = 0

        def is_set(self):
            # At the second answer the first one has certainly taken effect.
            self.asked += stop.is_set()
            if self.asked > 1:
                noticed.set()
            return self.asked > 0

    with monkeypatch.context() as patched:
        patched.setattr(hcddl._commands._here, "stop", Stop(), raising=False)
        assert simulate(client_app(fit), changes, out=tmp_path).summary.reason == "Interrupted"
    with pytest.raises(hcddl.HcddlError, match="strategy's state"):
        simulate(client_app(), changes, out=tmp_path, resume=True, strategy=strategies.FedAvg())
    resumed = simulate(client_app(count_calls), changes, out=tmp_path, resume=True).summary
    whole = simulate(client_app(count_calls), changes).summary
    assert (resumed.weight_digest, resumed.trace_digest) == (whole.weight_digest, whole.trace_digest)
