"""What a policy can do as a whole algorithm: its rule, its client side, and the values between them."""

import json
import os
import random
import runpy
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest

import hcddl
from hcddl import Job, Verdict, average

ROOT = Path(__file__).parents[2]
pytestmark = pytest.mark.filterwarnings("ignore::hcddl.HcddlWarning")
BASE = {
    "topology": "flat(3)",
    "model": "softmax",
    "partition": "dirichlet(1)",
    "training": {"rounds": 6, "local": {"steps": 4}},
    "devices": {"default": "instant", "workers": "fixed(10ms)", "slowdown": {"worker2": 1.3, "worker3": 2.9}},
}
TREE = {"topology": {"name": "tree", "fanout": [2, 2]}}


def simulate(policy, scenario=BASE, **options):
    return hcddl.simulate(scenario, policy=policy, check=True, **options)


def assert_close(run, other):
    for name, tensor in other.weights.items():
        assert run.weights[name] == pytest.approx(tensor, abs=1e-5), name


def with_batch_norm(**options):
    import torch

    import hcddl.torch

    x = torch.randn(240, 4, generator=torch.Generator().manual_seed(0))
    data = torch.utils.data.TensorDataset(5 + x, (x[:, 0] > x[:, 1]).long())
    nn = torch.nn
    return hcddl.torch.learner(lambda: nn.Sequential(nn.BatchNorm1d(4), nn.Linear(4, 2)), data, test=data, **options)


WITHOUT_MODEL = {key: value for key, value in BASE.items() if key not in ("model", "partition")}


class Averaging(hcddl.Rounds):
    def rule(self, model, updates):
        return model + average([u.delta for u in updates], [u.dataset_size for u in updates])


@hcddl.server_rule
def short_form(model, updates, state):
    state["last"] = updates[0].model
    return 0 * model + np.average([u.model for u in updates], 0, [u.dataset_size for u in updates])


def test_a_rule_need_not_think_of_running_statistics():
    options = {"scenario": WITHOUT_MODEL, "learner": with_batch_norm()}
    built_in = simulate("fedavg", **options)
    assert_close(simulate(Averaging, **options), built_in)
    assert_close(simulate("fedavg", aggregator=short_form, **options), built_in)


def test_fedac_trains_a_network_with_batch_norm_and_its_bytes_add_up():
    run = simulate("fedac(3)", WITHOUT_MODEL, learner=with_batch_norm(), set={"training.rounds": 40})
    assert run.accuracy > 0.9 and run.weights["0.running_mean"] == pytest.approx(5, abs=0.3)
    # A head, the model, the description `{"dc":{"w":[18,0]}}`, and a control variate without the statistics.
    model = 96 + 32 + 4 * sum(tensor.size for tensor in run.weights.values())
    message = model + (32 + 20) + (32 + 4 * 18)
    assert run.summary.bytes_up == run.summary.client_fits * message
    # The first five models leave before there is a control variate, with `{"c":0}`.
    assert run.summary.bytes_down == 5 * (model + 32 + 8) + (3 + 119 - 5) * message


@pytest.mark.parametrize("kind", ["delta", "model"])
def test_an_update_means_the_same_everywhere(kind):
    seen = []

    class Watching(hcddl.Buffered):
        update, size = kind, 1

        def job(self, child):
            return Job(child, tag={(child, "x"): [np.arange(2), None]})

        def client(self, job):
            assert job.extra["tag"][job.child, "x"][0].tolist() == [0, 1]
            job.train()
            job.state["jobs"] = job.state.get("jobs", 0) + 1
            return job.model + 1, {"jobs": job.state["jobs"], "got": job.model, "size": job.dataset_size}

        def weight(self, update):
            assert not hasattr(update, "delta")
            return update.metrics["jobs"]

        def rule(self, model, updates):
            (u,) = updates
            seen.append(u.child)
            assert u.start == u.extra["got"] and u.dataset_size == u.extra["size"]
            assert np.allclose(u.delta, 1, atol=1e-4) and np.allclose(u.model, u.start + 1)
            assert np.allclose(model - u.start, 10 * u.staleness)
            assert (u.weight, u.steps) == (seen.count(u.child), u.child)
            assert u.duration == pytest.approx({1: 0.01, 2: 0.026, 3: 0.087}[u.child], abs=1e-3)
            return model + 10

    simulate(Watching, set={"training.rounds": 14})
    assert set(seen) == {1, 2, 3}


@pytest.mark.parametrize(("calls", "steps"), [(2, 4), (1, 2)])
def test_a_job_takes_the_time_of_its_work(calls, steps):
    class Own(hcddl.Rounds):
        def client(self, job):
            model = job.model
            for _ in range(calls):
                model = job.train(model, steps=steps)
            return model

    run, plain = simulate(Own), simulate("fedavg", set={"training.local.steps": calls * steps})
    assert_close(run, plain)
    assert run.summary.virtual_time_s == pytest.approx(plain.summary.virtual_time_s)


def test_a_client_can_take_its_own_steps():
    class ByHand(hcddl.Rounds):
        def client(self, job):
            model = job.model
            for batch in range(job.steps):
                model -= job.lr * job.gradient(model, batch)
            assert job.loss(model) < job.loss(job.model)
            return model

    assert_close(simulate(ByHand), simulate("fedavg"))


class Collecting(hcddl.Rounds):
    def client(self, job):
        return job.train(), {"asked": job.steps}

    def job(self, child):
        return Job(2 if child == 1 else 5000)

    def on(self, event, server):
        assert all(u.metrics["asked"] == u.steps < 5000 for u in server.pending)
        return super().on(event, server) or Verdict(collect=[child.id for child in server.children])


@pytest.mark.parametrize("emulate", [False, True])
def test_collected_jobs_replay(emulate, tmp_path):
    scenario = BASE | {"model": {"name": "mlp", "hidden": [512, 512]}, "training": {"rounds": 2}}
    scenario["deploy"] = {"start_timeout": "5min"}
    assert hcddl.replay(
        hcddl.deploy(scenario, policy=Collecting, local=True, emulate=emulate, out=tmp_path / "r", check=True)
    )


def test_nodes_load_only_the_components_that_they_use(tmp_path):
    script = """
import hcddl, importlib

class OnlyHere:
    def __reduce__(self):
        return importlib.import_module, ("a_package_that_hosts_lack",)

@hcddl.policy
class Unused(hcddl.Rounds):
    helper = OnlyHere()

@hcddl.aggregator
def first(updates, weights, model):
    return updates[0]

class Used(hcddl.Rounds):
    fold = "first"

scenario = {"topology": "flat(2)", "model": "softmax", "training": {"rounds": 2}}
runs = hcddl.simulate(scenario, policy=Used), hcddl.deploy(scenario, policy=Used, local=True, out="run")
assert runs[0].summary.weight_digest == runs[1].summary.weight_digest
"""
    subprocess.run([sys.executable, "-c", script], cwd=tmp_path, check=True)


def test_a_local_server_passes_steps_on():
    class Seven(hcddl.Rounds):
        def job(self, child):
            return Job(7)

    assert simulate(Seven, set=TREE | {"tiers.local.policy": "fedavg"}).summary.gradient_steps == 6 * 4 * 7


@pytest.mark.parametrize("node", ["global", "local1"])
def test_a_restart_keeps_what_a_rule_has_learned(node):
    class Counting(hcddl.Buffered):
        commits = 0

        def rule(self, model, updates):
            assert self.commits == self.server.commits > 0 or self.server.now < 0.2
            self.commits += 1
            return model

    faults = {"detection": "10ms", "events": [{"at": "200ms", "crash": node}, {"at": "250ms", "restart": node}]}
    run = simulate(Counting, set=TREE | {"tiers.local.policy": Counting, "faults": faults, "training.rounds": 40})
    assert run.summary.virtual_time_s > 0.4


@pytest.mark.parametrize(
    ("keys", "cause"),
    [
        ({"training.privacy": {"noise_multiplier": 1, "max_grad_norm": 1}}, "without noise"),
        ({"tiers.global.secure": {}}, "individual updates"),
        ({"tiers.global.aggregator": "median"}, "its rule"),
        ({"tiers.global.optimizer": "adam"}, "its rule"),
        ({"timing_only": True}, "values of the model"),
        (TREE, "workers as clients"),
    ],
)
def test_what_would_leak_or_be_ignored_is_refused(keys, cause):
    with pytest.raises(hcddl.ScenarioError, match=cause):
        simulate("fedac", set=keys)


def test_what_a_fit_cannot_do_is_refused_before_the_run():
    learner = with_batch_norm(fit=lambda model, loader: {"loss": 1.0}, flops=1)
    for policy in "fedac", "fedat", "port":
        with pytest.raises(hcddl.ScenarioError, match="own training loop"):
            simulate(policy, WITHOUT_MODEL, learner=learner)
    for policy in {"name": "fedat", "prox": 0}, "ifca":
        assert simulate(policy, WITHOUT_MODEL, learner=learner).summary.commits == 6


def test_mistakes_are_named():
    class ReadsTheServer(Averaging):
        c = 0

        def job(self, child):
            self.c += 1
            return Job()

        def client(self, job):
            return job.train(shift=self.c)

    class SendsToNobody(hcddl.Rounds):
        def job(self, child):
            return Job(c=1)

    with pytest.raises(hcddl.HcddlError, match="`self.c`, which changes"):
        simulate(ReadsTheServer)
    with pytest.raises(hcddl.HcddlError, match="cannot read them"):
        simulate(SendsToNobody)


def test_a_helper_of_an_older_policy_is_no_hook():
    class Older(hcddl.Policy):
        def rule(self, update, server):
            return Verdict(fold=[update])

        def on(self, event, server):
            return self.rule(event.update, server) if event.kind == "update" else Verdict(reply=server.free())

    assert_close(simulate(Older), simulate("async"))


def test_a_bound_on_updates_leaves_scaffold_its_control_variates():
    scenario = {"topology": "flat(8)", "model": "softmax", "partition": "dirichlet(0.1)", "training": {"rounds": 150}}
    bounded = [simulate(name, scenario, set={"tiers.global.max_norm": 0.1}).accuracy for name in ("fedavg", "scaffold")]
    assert bounded[1] > bounded[0]


def test_rust_and_python_give_the_same_weights(tmp_path):
    twin = runpy.run_path(str(ROOT / "python/examples/custom_algorithm.py"))["BufferedScaffold"]
    (tmp_path / "s.yml").write_text(json.dumps(BASE | {"tiers": {"global": {"policy": "buffered_scaffold"}}}))
    example = Path(os.environ["HCDDL_BIN"]).parent / "examples/custom_algorithm"
    subprocess.run([example, "sim", "s.yml", "--out", "rust"], cwd=tmp_path, check=True)
    rust, python = hcddl.load(tmp_path / "rust").summary, simulate(twin).summary
    assert (rust.weight_digest, rust.bytes_down) == (python.weight_digest, python.bytes_down)


def test_a_study_uses_processes_unless_the_program_would_miss_an_effect():
    parent, commits = os.getpid(), []

    class Elsewhere(Averaging):
        def rule(self, model, updates):
            assert os.getpid() != parent
            return super().rule(model, updates)

    class Logging(Averaging):
        def rule(self, model, updates):
            commits.append(1)
            return super().rule(model, updates)

    def digests(policy):
        study = {"scenario": BASE, "seeds": {"data": 4, "init": 1, "interleaving": 1}}
        return hcddl.study(study, set={"tiers.global.policy": policy}, threads=2).runs["weight_digest"].to_pylist()

    assert digests(Elsewhere) == digests(Logging)
    assert len(commits) == 4 * 6


FEATURES = [
    {"faults.dropout": 0.3},
    {"faults.messages": [{"loss": 0.1, "duplicate": 0.1}]},
    {
        "faults.detection": "5ms",
        "faults.events": [{"at": "70ms", "crash": "global"}, {"at": "90ms", "restart": "global"}],
    },
    {
        "faults.detection": "5ms",
        "faults.events": [{"at": "70ms", "crash": "worker1"}, {"at": "200ms", "restart": "worker1"}],
    },
    {"tiers.global.compression": {"up": "fp16", "down": "fp16"}},
    {"tiers.global.traffic": "pull"},
    {"tiers.global.max_norm": 0.1},
    {"devices.servers": "fixed(7ms)"},
    {"network.lan": {"latency": "uniform(1ms, 30ms)", "bandwidth": "2Mbps"}},
    {"training.optimizer": {"lr": 0.05, "momentum": 0.5, "persistent": True}},
    {"deploy.min_workers": 3},
]


@pytest.mark.parametrize("seed", [*range(13), *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(13, 260))])
def test_the_algorithms_resume_under_drawn_features(seed, tmp_path):
    """The audit of `tests/settings/audit` for policies that the native program does not have."""
    draw = random.Random(seed)
    name = getattr(hcddl.algorithms, hcddl.algorithms.__all__[seed % 13]).__module__.split(".")[-1]
    keys = {key: value for feature in draw.sample(FEATURES, 4) for key, value in feature.items()}
    keys |= {"training.rounds": 14, "evaluation.every": 1, "training.max_time": "60s"}
    spans_tiers = name in ("mtgc", "async_hfl")
    if spans_tiers or draw.random() < 0.4:
        keys |= TREE | {"tiers.local.policy": name}
        name = name if spans_tiers else draw.choice(["fedavg", "fedasync", "port", "fedcompass"])
    whole, stop = simulate(name, set=keys), draw.randrange(1, 12)
    hcddl.simulate(BASE, policy=name, set=keys, out=tmp_path / "run", on_round=lambda row: row["version"] >= stop)
    assert hcddl.resume(tmp_path / "run").summary.weight_digest == whole.summary.weight_digest
    assert whole.summary.commits == 14


def test_a_client_knows_its_scheduled_rate_before_it_trains():
    class Steps(hcddl.Rounds):
        def client(self, job):
            return job.model - job.lr * job.gradient(job.model, 0)

    keys = {"training.local.steps": 1, "training.schedule": "cosine(6)"}
    assert_close(simulate(Steps, set=keys), simulate("fedavg", set=keys))


def test_a_rule_draws_no_warning_about_weights():
    class Weighted(hcddl.Rounds):
        def weight(self, update):
            return update.dataset_size

        def rule(self, model, updates):
            return model + average([update.delta for update in updates], [update.weight for update in updates])

    run = simulate(Weighted)
    assert_close(run, simulate("fedavg"))
    assert not run.summary.result["warnings"]
