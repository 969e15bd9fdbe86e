"""A ServerApp meets the scenario's network, devices and faults."""

import random
import time

import numpy as np
import pytest
import torch
from flower_apps import client_app, count_calls, model, run
from flwr.app import ConfigRecord, Message, RecordDict
from flwr.client import NumPyClient
from flwr.clientapp import ClientApp
from flwr.common.constant import ErrorCode
from flwr.common.serde import message_to_proto
from flwr.server import ServerAppComponents, ServerConfig
from flwr.server import strategy as legacy
from flwr.serverapp import ServerApp
from flwr.serverapp.strategy import FedAvg

import hcddl

pytestmark = pytest.mark.filterwarnings("ignore:the run directory has no model")
SLOW = {"devices.slowdown": {"worker1": 10}}


def fedavg(rounds=3, **options):
    return lambda grid: FedAvg(**options).start(grid, model(0), rounds)


def instructions(grid, **options):
    return [Message(RecordDict({"arrays": model(0)}), node, "train", **options) for node in grid.get_node_ids()]


def answers(replies):
    """The sender of each reply, or its negated error code."""
    return [-one.error.code if one.has_error() else one.metadata.src_node_id for one in replies]


def events(*listed):
    return {"faults": {"detection": "2s", "events": list(listed)}}


def test_the_run_directory_loads_reports_and_repeats(tmp_path):
    first = run(fedavg(), set=SLOW, out=tmp_path / "run")
    loaded = hcddl.load(tmp_path / "run")
    assert loaded.weights["w"] == pytest.approx([3])
    assert loaded.metrics["loss"].to_pylist() == pytest.approx([1, 2, 3])
    assert loaded.metrics["train.train_loss"].to_pylist() == pytest.approx([2, 2, 2])
    assert loaded.metrics["virtual_time_s"].to_pylist() == pytest.approx([10, 20, 30], abs=0.01)
    assert loaded.commits["contributors"].to_pylist() == ["worker1;worker2;worker3"] * 3
    page = loaded.report().read_text()
    assert "a Flower app" in page and "cannot be read" not in page and "quadratic" not in page
    assert run(fedavg(), set=SLOW).summary.trace_digest == first.summary.trace_digest
    with pytest.raises(hcddl.HcddlError, match="start the app again"):
        hcddl.replay(loaded)


def test_messages_are_charged_by_size_and_share_the_servers_link():
    sent = []

    def main(grid):
        content = RecordDict({"arrays": model(*range(50_000)), "extra": ConfigRecord({"blob": bytes(300_000)})})
        sent.extend(Message(content, node, "evaluate") for node in grid.get_node_ids())
        grid.send_and_receive(sent)

    summary = run(main, scenario={"network": {"contention": "fair_share", "lan": {"bandwidth": "4Mbps"}}}).summary
    assert summary.bytes_down == pytest.approx(sum(message_to_proto(one).ByteSize() for one in sent), rel=1e-3)
    assert summary.bytes_up < 2000 and summary.virtual_time_s == pytest.approx(3, rel=0.08)


@pytest.mark.parametrize(
    ("scenario", "timeout", "ttl", "expected", "seconds"),
    [
        ({}, None, None, [3, 4, 2], 10),
        ({}, 5, None, [3, 4], 5),
        ({}, None, 4, [3, 4, -ErrorCode.MESSAGE_UNAVAILABLE], 4),
        (events({"at": "3s", "crash": "worker1"}), None, None, [3, 4, -ErrorCode.NODE_UNAVAILABLE], 5),
        (events({"at": "3s", "leave": "worker1"}), None, None, [3, 4, -ErrorCode.NODE_UNAVAILABLE], 3),
        (events({"at": "4s", "link_down": ["global", "worker1"]}), 60, None, [3, 4, -ErrorCode.NODE_UNAVAILABLE], 6),
        ({"injections": [{"where": "worker2", "add": "6s"}]}, None, None, [4, 2, 3], 13),
    ],
)
def test_faults_are_error_replies_and_timeouts(scenario, timeout, ttl, expected, seconds):
    replies = []
    done = run(
        lambda grid: replies.extend(grid.send_and_receive(instructions(grid, ttl=ttl), timeout=timeout)),
        None,
        scenario,
        set=SLOW,
    )
    assert answers(replies) == expected
    assert done.summary.virtual_time_s == pytest.approx(seconds, abs=0.01)


def test_a_straggler_stays_busy_after_its_timeout():
    def main(grid):
        grid.send_and_receive(instructions(grid), timeout=5)
        grid.send_and_receive(instructions(grid))

    summary = run(main, set=SLOW).summary
    assert summary.virtual_time_s == pytest.approx(20, abs=0.01) and summary.dropped_updates == {"timeout": 1}


def test_lost_and_duplicated_messages_are_handled_once():
    lossy = run(fedavg(), client_app(count_calls), {"faults": {"messages": [{"loss": 0.2, "duplicate": 0.3}]}})
    assert lossy.weights["w"] == pytest.approx([1 + 2 + 3]) and lossy.summary.metrics["resends"] > 0


@pytest.mark.parametrize(("stop", "start", "calls"), [("crash", "restart", 1), ("leave", "join", 2)])
def test_only_a_crash_loses_the_state_and_an_unfinished_call_leaves_none(stop, start, calls):
    main = fedavg(min_train_nodes=1, min_available_nodes=1, fraction_evaluate=0)
    faults = events({"at": "1500ms", stop: "worker1"}, {"at": "1h", start: "worker1"})
    done = run(main, client_app(count_calls), faults, nodes=1)
    assert done.weights["w"] == [1 + calls] and done.summary.virtual_time_s == pytest.approx(3603, abs=0.01)


class Constant(NumPyClient):
    def get_parameters(self, config):
        return [np.zeros(1)]

    def fit(self, parameters, config):
        return [parameters[0] + 1], 1, {}


def test_the_legacy_server_waits_for_nodes_and_times_out_in_virtual_time():
    strategy = legacy.FedAvg(min_fit_clients=3, min_available_clients=3, fraction_evaluate=0)
    server = ServerApp(server_fn=lambda _: ServerAppComponents(strategy=strategy, config=ServerConfig(1, 5)))
    clients = ClientApp(lambda context: Constant().to_client())
    done = run(server, clients, events({"at": "100s", "join": "worker3"}), set=SLOW)
    assert done.summary.virtual_time_s == pytest.approx(107, abs=0.01)
    assert done.commits["contributors"].to_pylist() == ["worker2;worker3"]


@pytest.mark.parametrize("pause", [0.25, None])
def test_a_polling_server_runs_on_the_virtual_clock(pause):
    waited = []

    def main(grid):
        start, pending = time.time(), set(grid.push_messages(instructions(grid)))
        while pending:
            for reply in grid.pull_messages(pending):
                pending.remove(reply.metadata.reply_to_message_id)
                waited.append(time.time() - start)
            if pause:
                time.sleep(pause)

    with pytest.warns(hcddl.HcddlWarning, match="loop of its own"):
        assert run(main, set=SLOW).summary.commits == 1
    assert waited == pytest.approx([1, 1, 10], abs=0.26)


@pytest.mark.parametrize(("minimum", "scenario"), [(4, {}), (3, events({"at": "500ms", "crash": "worker1"}))])
def test_waiting_for_nodes_that_never_come_is_an_error(minimum, scenario, tmp_path):
    with pytest.raises(hcddl.HcddlError, match=f"{minimum - 1} of 3 are online"):
        run(fedavg(min_available_nodes=minimum), None, scenario, out=tmp_path)
    assert "Failed" in hcddl.load(tmp_path).summary.reason


@pytest.mark.parametrize(
    ("stop", "reason"), [({"max_time": "2500ms"}, "TimeLimit"), ({"target_accuracy": 0.15}, "Target")]
)
def test_the_scenario_can_end_the_run(stop, reason):
    done = run(fedavg(9), client_app(scores=lambda w, _: {"eval_acc": float(w[0]) / 10}), {"training": stop})
    assert (done.summary.reason, done.summary.commits, done.accuracy) == (reason, 2, pytest.approx(0.2))


def test_a_clients_exception_is_an_error_reply():
    with pytest.warns(hcddl.HcddlWarning, match="3 `train` calls .* worker1: ZeroDivisionError"):
        some = run(fedavg(), client_app(lambda w, context, _: w + 1 / context.node_config["partition-id"]))
    assert (some.summary.reason, some.summary.dropped_updates) == ("Rounds", {"client error": 3})
    with pytest.warns(hcddl.HcddlWarning):
        assert "every `train` call failed" in run(fedavg(), client_app(lambda *_: 1 / 0)).summary.reason["Failed"]


def test_results_depend_on_the_seed_but_not_on_the_processes():
    clients = client_app(lambda *given: count_calls(*given) + random.random() + np.random.rand() + torch.rand(1).item())
    runs = [
        run(fedavg(fraction_train=0.7), clients, threads=threads, seed=seed)
        for threads, seed in [(1, 1), (2, 1), (1, 2)]
    ]
    one, two, other = [(done.summary.weight_digest, done.summary.trace_digest) for done in runs]
    assert one == two and one[0] != other[0]


def test_pytorch_is_charged_by_its_operations_and_the_examples():
    def fit(w, context, config):
        for _ in range(config["epochs"] * (1 + context.node_config["partition-id"])):
            torch.ones(100, 100) @ torch.ones(100, 100)
        return w

    def main(grid):
        for epochs in (1, 4):
            FedAvg(fraction_evaluate=0).start(grid, model(0), 1, train_config=ConfigRecord({"epochs": epochs}))

    # One product takes a second.
    done = run(main, client_app(fit), {"devices": {"default": {"name": "a100", "gflops": 0.002, "efficiency": 1}}})
    assert done.commits["virtual_time_s"].to_pylist() == pytest.approx([3, 15], rel=0.05)


def test_an_unknown_cost_is_a_warning():
    with pytest.warns(hcddl.HcddlWarning, match="cost of training is unknown.*step_time"):
        run(fedavg(1), scenario={"devices": {"default": "pi-4b"}})


@pytest.mark.parametrize(
    ("scenario", "path"),
    [
        ({"model": "mlp"}, "model"),
        ({"dataset": "digits"}, "dataset"),
        ({"training": {"max_time": "1h", "rounds": 3}}, "training.rounds"),
        ({"tiers": {"global": {"policy": "fedbuff(2)"}}}, "tiers"),
        ({"timing_only": True}, "timing_only"),
        ({"topology": "ring(3)"}, "topology"),
        ({"topology": {"name": "tree", "fanout": [1, 3]}}, "topology"),
        ({"topology": "flat(4)"}, "topology"),
        (events({"at": "1s", "crash": "global"}), "faults.events"),
    ],
)
def test_what_cannot_apply_is_refused_before_anything_is_written(scenario, path, tmp_path):
    with pytest.raises(hcddl.ScenarioError) as error:
        run(fedavg(), None, scenario, out=tmp_path / "run")
    assert error.value.path == path and not (tmp_path / "run").exists()
