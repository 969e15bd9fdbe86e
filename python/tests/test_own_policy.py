"""A policy in Python is the equal of a built-in one."""

import json
import os
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest
from paper_policies import FedAsync, FedAvg, FedBuff, Ssp

import hcddl
from hcddl.test import Sim

FLAT = {
    "topology": "flat(6)",
    "model": "softmax",
    "partition": "dirichlet(0.5)",
    "training": {"rounds": 20},
    "devices": {"heterogeneity": "uniform(1, 5)"},
    "network": {"lan": {"latency": "lognormal(10ms, 0.5)"}},
}
TREE = FLAT | {"topology": {"name": "tree", "fanout": [2, 3]}}
PLACES = {
    "root": Sim(FLAT).policy,
    "root of a tree": Sim(TREE).policy,
    "root above deltas": Sim(TREE).local_policy("fedavg").policy,
    "below sync": Sim(TREE).local_policy,
    "below fedasync": Sim(TREE).policy("fedasync").local_policy,
}
PAIRS = [(FedAvg, "fedavg"), (FedAsync, "fedasync"), (FedBuff, "fedbuff(3)"), (Ssp, "ssp(1)")]


@pytest.mark.parametrize("place", PLACES)
@pytest.mark.parametrize(("own", "built_in"), PAIRS)
def test_it_gives_the_built_in_weights(own, built_in, place):
    weights = [PLACES[place](policy).run().weights for policy in (own, built_in)]
    np.testing.assert_allclose(*weights, rtol=0, atol=1e-6)


class BySamples(FedAvg):
    fold = "normalized"

    def on(self, event, server):
        if server.busy() or not server.pending:
            return super().on(event, server)
        samples = {child.id: child.samples for child in server.children}
        return hcddl.Verdict(fold={update.id: samples[update.child] for update in server.pending})


def test_it_can_ask_for_a_weighted_mean_and_is_warned_if_it_does_not():
    sim = Sim(FLAT).policy(BySamples)
    np.testing.assert_allclose(sim.run().weights, sim.policy("fedavg").run().weights, rtol=0, atol=1e-6)

    class Unscaled(BySamples):
        fold = "mean"

    with pytest.warns(hcddl.HcddlWarning, match="far above 1.*normalized"):
        sim.policy(Unscaled).run()


def test_check_prints_its_update():
    assert "x = x + 1 * sum(w_i * delta_i) / K" in hcddl.check(TREE, set={"tiers.local.policy": FedBuff})


def test_it_keeps_what_it_chooses_over_a_restart():
    known = []

    class Counting(FedAsync):
        count = 0

        def after_restart(self, state):
            self.load(state)

        def on(self, event, server):
            known.extend([self.count] if event.kind == "start" else [])
            self.count += 1
            return super().on(event, server)

    Sim(FLAT).policy(Counting).crash("global", "50ms").restart("global", "2s").run()
    assert known[0] == 0 < known[1]


@pytest.mark.parametrize("opens_its_log", [False, True])
def test_its_diagnosis_leaves_no_trace_in_its_logs(tmp_path, capfd, opens_its_log):
    starts = []

    class Logging(FedBuff):
        def on(self, event, server):
            if event.kind == "start":
                starts.append(server.now)
                print("start")
                if opens_its_log:
                    with (tmp_path / "log").open("a") as log:
                        log.write("start")
            return super().on(event, server)

    runs = [hcddl.simulate(FLAT, policy=policy) for policy in (Logging, "fedbuff(3)")]
    own, built_in = (json.loads((run.dir / "diagnosis.json").read_text())["gain"] for run in runs)
    assert (starts, capfd.readouterr().out) == ([0], "start\n")
    if opens_its_log:
        assert ((tmp_path / "log").read_text(), own) == ("start", None)
    else:
        assert own == built_in > 2


def test_a_run_of_0_3_0_keeps_its_server_rate(tmp_path):
    class Former(FedBuff):
        optimizer = "sgd(0.1)"

    run = hcddl.simulate(FLAT, policy=Former, out=tmp_path / "run")
    provenance = json.loads((run.dir / "provenance.json").read_text())
    provenance["revision"] = 4
    provenance["scenarios"][0] = {"defaults": {}, "fingerprints": {}}
    (run.dir / "provenance.json").write_text(json.dumps(provenance))
    Former.optimizer = "sgd"
    assert "weights" in hcddl.replay(run)


@pytest.fixture
def command(tmp_path):
    """Runs `hcddl` beside a folder with a tree whose scenario names its policy's file."""
    project = tmp_path / "project"
    project.mkdir()
    code = Path(__file__).with_name("paper_policies.py").read_text()
    mark = f"open({str(tmp_path / 'imported')!r}, 'w').close()"
    (project / "mine.py").write_text(f"{code}\nimport hcddl\nhcddl.policy(FedBuff)\n{mark}\n")
    tiers = {"global": {"policy": "fed_buff"}, "local": {"policy": "fed_buff"}}
    scenario = {"python": "mine.py", "topology": {"name": "tree", "fanout": [2, 2]}, "model": "softmax", "tiers": tiers}
    (project / "s.yml").write_text(json.dumps(scenario | {"training": {"rounds": 5}}))
    (project / "study.yml").write_text("{scenario: s.yml, seeds: {data: 1, init: 1, interleaving: 2}}")

    script = tmp_path / "as-pip-installs"
    script.write_text(f"#!{sys.executable}\nfrom hcddl.__main__ import main\nraise SystemExit(main())\n")
    script.chmod(0o755)

    def run(line, code=0, **variables):
        words = [script, *line.split()]
        environment = os.environ | {"HOME": str(tmp_path)} | variables
        ended = subprocess.run(words, cwd=tmp_path, env=environment, capture_output=True, text=True, check=False)
        assert ended.returncode == code, ended.stderr
        return ended.stdout + ended.stderr

    return run


def test_a_scenario_names_its_file_and_a_stored_run_executes_nothing(command, tmp_path):
    for line in ("check project/s.yml", "study project/study.yml", "sim project/s.yml --out run"):
        command(line)
    (tmp_path / "imported").unlink()
    command("report run")
    assert "HCDDL_PYTHON" in command("replay run", 2)
    assert hcddl.Run(tmp_path / "run").accuracy > 0.2
    assert not (tmp_path / "imported").exists()
    command("replay run", HCDDL_PYTHON="project/mine.py")
    assert "other.py is not a Python module" in command("sim project/s.yml --set python=other.py", 2)


def test_it_runs_in_a_deployed_tree_and_replays(command):
    command("deploy project/s.yml --local --out run")
    assert "commits have the digests of the run" in command("replay run", HCDDL_PYTHON="project/mine.py")


def test_an_edited_file_is_imported_again(tmp_path):
    file = tmp_path / "edited.py"
    for rate in (2, 3):
        file.write_text(f"import hcddl\n@hcddl.policy\nclass Edited(hcddl.Policy):\n    optimizer = 'sgd({rate})'\n")
        assert f"x = x - {rate} *" in hcddl.check(FLAT | {"python": file, "tiers": {"global": {"policy": "edited"}}})


def test_the_scenarios_word_for_fold_draws_a_warning():
    with pytest.warns(hcddl.HcddlWarning, match="`Summing.aggregator` has no effect"):
        type("Summing", (FedAvg,), {"aggregator": "sum"})


class LongerJobsLater(FedAvg):
    def steps(self, server):
        return 1 if server.version < 200 else 40

    def on(self, event, server):
        if server.pending:
            self.loss = server.pending[0].loss
        if server.pending or server.busy():
            return super().on(event, server)
        return hcddl.Verdict(reply=dict.fromkeys(server.free(), self.steps(server)))


class JobsByLoss(LongerJobsLater):
    loss = 0.0

    def steps(self, server):
        return 40 if self.loss > 0 else 1


# Rounds take 40 ms on the network, and in the first case 205 ms of computing on average.
@pytest.mark.parametrize(("policy", "rounds", "gain"), [(LongerJobsLater, 400, 245 / 40), (JobsByLoss, 20, None)])
def test_a_gain_is_that_of_the_whole_run_or_is_not_stated(policy, rounds, gain):
    keys = {"training.rounds": rounds, "devices.default": "fixed(10ms)", "network.lan.latency": "20ms"}
    run = hcddl.simulate({"topology": "flat(4)", "learner": "quadratic"}, policy=policy, set=keys)
    found = json.loads((run.dir / "diagnosis.json").read_text())
    assert (found["kind"], found["gain"]) == ("compute", pytest.approx(gain))
