"""`hcddl.test`."""

import os
import pickle
import tempfile

import numpy as np
import pytest

import hcddl
from hcddl.test import Failure, Sim, check

SMALL = {"topology": "flat(3)", "model": "softmax", "training": {"rounds": 5}}
RACY = (
    Sim(SMALL)
    .set("devices", {"workers": "fixed(20ms)", "slowdown": {"worker3": 2}})
    .latency("lan", "uniform(1ms, 15ms)")
)


class WaitsForTheSlowest(hcddl.Policy):
    def on(self, event, server):
        if event.kind in ("start", "folded"):
            return hcddl.Verdict(reply=server.free())
        if event.kind == "update" and server.pending[-1].child == server.children[-1].id:
            return hcddl.Verdict(fold=self.chosen([update.id for update in server.pending]))
        return None

    def chosen(self, updates):
        return updates


class RaisesOnARace(WaitsForTheSlowest):
    def chosen(self, updates):
        return [updates[0], updates[1], updates[2]]


def failure(call, *arguments):
    with pytest.raises(Failure) as caught:
        call(*arguments)
    return caught.value


def test_check_gives_the_simulation_and_writes_nothing(scenarios, tmp_path, monkeypatch):
    expected = hcddl.simulate(scenarios / "quickstart.yml")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    os.utime(tmp_path, ns=(0, 0))
    run = check(scenarios / "quickstart.yml")
    assert tmp_path.stat().st_mtime_ns == 0
    assert run.summary.weight_digest == expected.summary.weight_digest
    assert sorted(run.weights) == sorted(np.concatenate([one.ravel() for one in expected.weights.values()]))
    assert sum(run.nodes[commit["node"]] == "global" for commit in run.commits) == 40
    assert run.evaluations[-1]["values"]["accuracy"] == expected.accuracy
    assert "expected at least 6" in str(failure(check, {**SMALL, "expect": {"commits_min": 6}}))


@pytest.mark.parametrize(("policy", "cause"), [(WaitsForTheSlowest, type(None)), (RaisesOnARace, IndexError)])
def test_the_printed_line_repeats_a_bug_that_depends_on_order(policy, cause):
    sim = RACY.policy(policy).expect("no update is stale", lambda summary: summary.staleness["max"] == 0)
    sim.run()
    for found in (failure(sim.explore, 50), failure(sim.seeds, range(500))):
        again = failure(eval, str(found).rpartition("repeat: ")[2], {"sim": sim})
        assert str(again) == str(found) and type(found.__cause__) is cause
        assert pickle.loads(pickle.dumps(found)).seed == found.seed
    assert sim.policy("sync").explore(50).staleness_max == 0


def test_faults_latency_and_arrays_equal_their_scenario_keys():
    x = np.random.default_rng(0).normal(size=(60, 3)).astype("f4")
    data = ((x, (x[:, 0] > 0).astype("i8")),) * 2
    delay = {"where": "worker3", "add": "1s"}
    sim = Sim(SMALL).set("dataset", data).crash("worker2", "2s").restart("worker2", "7s")
    [run] = sim.message_loss(0.1).inject(delay).seeds([4])
    events = [{"at": "2s", "crash": "worker2"}, {"at": "7s", "restart": "worker2"}]
    written = {**SMALL, "faults": {"events": events, "messages": [{"loss": 0.1}]}, "injections": [delay]}
    expected = hcddl.simulate(written, dataset=data, seed=4).summary
    assert (run.summary.trace_digest, run.summary.weight_digest) == (expected.trace_digest, expected.weight_digest)


def test_mistakes_are_reported():
    with pytest.raises(hcddl.ScenarioError, match="worker9"):
        Sim(SMALL).crash("worker9", "1s").run()
    with pytest.warns(hcddl.HcddlWarning, match="wan"):
        Sim(SMALL).latency("wan", "1s").run()
    found = failure(Sim(SMALL).expect("it learns", lambda summary: summary.acuracy > 0).run)
    assert isinstance(found.__cause__, AttributeError) and "it learns" in found.reasons[0]
