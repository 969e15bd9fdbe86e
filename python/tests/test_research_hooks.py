"""Per-client state, peer algorithms and `on_round`."""

import pickle

import numpy as np
import pytest

import hcddl
from hcddl import _state

pytestmark = pytest.mark.filterwarnings("error::hcddl.HcddlWarning")

FLAT = {"topology": "flat(3)", "training": {"rounds": 8}, "tiers": {"global": {"policy": "fedavg"}}}


def ring(algorithm):
    return {"topology": "ring(4)", "training": {"rounds": 8}, "peers": {"algorithm": algorithm}}


def resumed(scenario, out, **options):
    stopped = hcddl.simulate(scenario, out=out, on_round=lambda row: row["version"] == 3, **options)
    assert (stopped.summary.reason, stopped.summary.commits) == ("Interrupted", 3)
    hcddl.command("sim", "--resume", out)
    return hcddl.load(out)


class Uncosted(hcddl.Learner):
    tensors = (("w", [4]),)

    def first(self, seed):
        return np.zeros(4)

    def evaluate(self, params, shard):
        return 0.0, 0.0, 1

    def memory(self):
        return hcddl.client_state()

    def gradient(self, shard, batch, params, key):
        self.memory()["steps"] = self.memory().get("steps", 0) + 1
        return np.full(4, -10.0 * self.memory()["steps"]), 0.0, 1


class Stateful(Uncosted):
    flops = 0.0


class Forgetful(Stateful):
    def memory(self):
        return vars(self)


@pytest.mark.parametrize("scenario", [FLAT, ring("d_psgd"), ring("ring_all_reduce"), ring("local")])
def test_client_state_survives_a_resume(scenario, tmp_path):
    np.testing.assert_allclose(resumed(scenario, tmp_path / "run", learner=Stateful).weights["w"], 36, rtol=1e-6)


def test_state_in_attributes_is_a_warning_on_resume(tmp_path):
    hcddl.simulate(FLAT, learner=Forgetful)
    with pytest.warns(hcddl.HcddlWarning, match="state in `self.steps`.*client_state"):
        resumed(FLAT, tmp_path / "run", learner=Forgetful)


def test_a_learner_without_a_cost_is_a_warning():
    with pytest.warns(hcddl.HcddlWarning, match="set its `flops`"):
        hcddl.simulate(FLAT, learner=Uncosted)


def test_state_is_plain_data():
    state = {1: (b"\xff" * 7, {2.5}), "array": np.array([[np.nan, 1e-320]]).T, "scalar": np.int8(3)}
    np.testing.assert_equal(_state.from_floats(_state.to_floats(state)), state)
    with pytest.raises(TypeError, match="cannot hold a Stateful"):
        _state.to_bytes({"object": Stateful()})
    with pytest.raises(pickle.UnpicklingError, match="not plain data"):
        _state.from_bytes(pickle.dumps({"function": print}))


def test_on_round_sees_every_metric_and_stops_with_that_model():
    rows, scenario = [], {**FLAT, "model": "softmax"}
    run = hcddl.simulate(scenario, threads=2, on_round=lambda row: rows.append(row) or row["version"] == 5)
    assert [row["version"] for row in rows] == [0, 1, 2, 3, 4, 5]
    assert rows[-1] == pytest.approx(run.metrics.to_pylist()[-1], rel=1e-4)
    assert run.summary.weight_digest == hcddl.simulate(scenario, set={"training.rounds": 5}).summary.weight_digest
    hcddl.simulate(scenario, set={"evaluation.every": 4}, on_round=rows.append)
    assert [row["version"] for row in rows[6:]] == [0, 4, 8]
    with pytest.raises(KeyError):
        hcddl.simulate(scenario, on_round=lambda row: row["missing"])


@hcddl.peer_algorithm
class Decaying(hcddl.PeerAlgorithm):
    update = "gradient"

    def __init__(self, vectors=1):
        self.vectors = vectors

    def send(self, peer):
        return [peer.model] * self.vectors

    def mix(self, peer, received, weights):
        lr = peer.state.get("lr", 0.1)
        peer.state["lr"] = lr * (1 - lr)
        return sum(weights[one] * sent[-1] for one, sent in received.items()) - peer.state["lr"] * peer.update


def test_a_peer_algorithm_equals_the_built_in_one_across_a_resume(tmp_path):
    ours = resumed(ring("decaying(2)"), tmp_path / "run", model="softmax")
    built_in = hcddl.simulate(ring({"name": "d_psgd", "lr": 0.1, "decay": 1}), model="softmax")
    np.testing.assert_allclose(ours.weights["linear1.weight"], built_in.weights["linear1.weight"], atol=1e-6)
    assert ours.summary.bytes_up / built_in.summary.bytes_up == pytest.approx(2, rel=0.05)
    timed = hcddl.simulate(ring("decaying(2)"), model="softmax", timing_only=True)
    assert timed.summary.virtual_time_s == ours.summary.virtual_time_s
    with pytest.raises(hcddl.ScenarioError, match="vectors = 5"):
        hcddl.simulate(ring("decaying(5)"), model="softmax")
