"""The shipped algorithms give the weights of NumPy event loops, and work wherever a built-in policy does."""

import ast
import inspect
import subprocess
from pathlib import Path

import numpy as np
import pytest

import hcddl

pytestmark = pytest.mark.filterwarnings("ignore::hcddl.HcddlWarning")
GOLDEN = dict(np.load(Path(__file__).parents[2] / "tests/goldens/algorithms.npz"))
SHARDS = list(zip(*(np.split(GOLDEN[name], GOLDEN["sizes"].cumsum()[:-1]) for name in "xy")))
CLASSES = {kind.__module__.split(".")[-1]: kind for kind in map(vars(hcddl.algorithms).get, hcddl.algorithms.__all__)}
TREES = ("async_hfl", "mtgc")
OPTIONS = {name: {} for name in CLASSES} | {
    "safa": {"tolerance": 2, "deadline_s": 1.5},
    "fedat": {"groups": [[0, 1], [2, 3], [4, 5]]},
    "port waiting": {"notices": False},
    "async_hfl by utility": {"places": 1, "devices": 6},
    "fedcompass slowed": {},
}


class Softmax(hcddl.Learner):
    tensors, batch, flops = (("w", (52,)),), 60, 0

    def begin(self, shards, seed):
        self.seeds = {}

    def samples(self, shard):
        return len(SHARDS[shard][1])

    def first(self, seed):
        return GOLDEN["initial"][self.seeds.setdefault(seed, len(self.seeds))]

    def gradient(self, shard, batch, params, key):
        x, y = SHARDS[shard]
        scores = np.exp(x @ params.reshape(13, 4))
        scores /= scores.sum(1)[:, None]
        return x.T @ (scores - np.eye(4)[y]) / len(y), -np.log(scores[range(len(y)), y]).mean(), len(y)

    def evaluate(self, params, shard):
        return self.gradient(0, 0, params, 0)[1], 0, 1


@hcddl.policy
class MifaInTurns(hcddl.algorithms.Mifa):
    def cohort(self, server):
        return {server.children[at % 6].id for at in (server.commits, 2 * server.commits + 1)}


def weights(case, *, below_a_root, out):
    name = case.split()[0]
    policy = {"name": "mifa_in_turns" if name == "mifa" else name, **OPTIONS[case]}
    scenario = {
        "topology": "flat(6)",
        "tiers": {"global": {"policy": policy}},
        "training": {"rounds": 40, "local": {"steps": 4}, "optimizer": {"lr": 0.1}},
        "devices": {
            "default": "instant",
            "nodes": {f"worker{i + 1}": f"fixed({s}s)" for i, s in enumerate(GOLDEN["step_s"])},
        },
        "network": {"contention": "none", "lan": {"profile": "ideal"}, "wan": {"profile": "ideal"}},
        "injections": [{"where": "worker2", "slow_down": 3, "from": "9s"}] * ("slowed" in case),
    }
    if name in TREES:
        scenario["topology"] = {"name": "tree", "fanout": [3, 2]}
        scenario["tiers"]["local"] = {"policy": policy | ({"alpha": 0.5} if name == "async_hfl" else {})}
    elif below_a_root:
        scenario["topology"] = {"name": "tree", "fanout": [1, 6]}
        scenario["tiers"] = {"global": {"policy": "fedavg"}, "local": {"policy": policy}}
    return hcddl.simulate(scenario, learner=Softmax, out=out, check=True).weights["w"]


@pytest.mark.parametrize("case", OPTIONS)
def test_it_matches_its_event_loop(case, tmp_path):
    from safetensors.numpy import load_file

    found = [weights(case, below_a_root=False, out=tmp_path / "root")]
    if not case.startswith(TREES):
        assert weights(case, below_a_root=True, out=tmp_path / "local") == pytest.approx(found[0], abs=5e-6)
    if case == "ifca":
        found = [load_file(tmp_path / f"root/model.cluster{j}.safetensors")["w"] for j in range(3)]
    assert np.concatenate(found) == pytest.approx(GOLDEN[case], abs=5e-6)


@pytest.mark.parametrize("name", CLASSES)
def test_it_is_short_and_public(name):
    source = inspect.getsource(inspect.getmodule(CLASSES[name]))
    tree = ast.parse(source)
    lines = [line.strip() for line in source.splitlines()[tree.body[0].end_lineno :]]
    assert sum(bool(line) and not line.startswith(("#", '"""')) for line in lines) <= 45
    assert all(isinstance(node, (ast.Import, ast.ImportFrom, ast.ClassDef)) for node in tree.body[1:])
    assert "._" not in source.replace(".__init__", "")


def digits(name, rounds):
    tiers = {tier: {"policy": name} for tier in ("global", "local")[: 1 + (name in TREES)]}
    return {
        "topology": {"name": "tree", "fanout": [2, 2]} if name in TREES else "flat(4)",
        "model": "softmax",
        "tiers": tiers,
        "training": {"rounds": rounds},
        "devices": {"workers": "fixed(2ms)", "servers": "fixed(1ms)", "slowdown": {"worker2": 1.3, "worker4": 4.1}},
    }


@pytest.mark.parametrize("name", CLASSES)
def test_it_learns_the_digits_and_resumes(name, tmp_path):
    whole = hcddl.simulate(digits(name, 100), check=True)
    assert whole.accuracy > 0.88
    stopped = hcddl.simulate(digits(name, 100), out=tmp_path / "run", on_round=lambda row: row["version"] >= 30)
    assert stopped.summary.commits < 100
    resumed = hcddl.resume(tmp_path / "run").summary
    assert (resumed.weight_digest, resumed.trace_digest) == (whole.summary.weight_digest, whole.summary.trace_digest)


@pytest.mark.parametrize("schedules", [10, pytest.param(200, marks=pytest.mark.slow)])
@pytest.mark.parametrize("name", CLASSES)
def test_it_keeps_the_invariants(name, schedules, capsys):
    hcddl.laws.check(name, schedules=schedules)
    assert "with dropout" in capsys.readouterr().err


@pytest.mark.parametrize(
    "name", [pytest.param(name, marks=[] if name in ("port", "mtgc", "ifca") else pytest.mark.slow) for name in CLASSES]
)
def test_it_deploys_and_replays(name, tmp_path):
    run = hcddl.deploy(digits(name, 12), local=True, emulate=True, out=tmp_path / "run", check=True)
    assert run.summary.commits == 12
    assert hcddl.replay(run)
    if name in ("mifa", "mtgc", "ifca"):
        assert run.summary.weight_digest == hcddl.simulate(digits(name, 12)).summary.weight_digest
    if name == "ifca":
        assert len(list(tmp_path.glob("run/model.cluster?.safetensors"))) == 3
        assert run.accuracy in [run.summary.metrics[f"accuracy[cluster{j}]"] for j in range(3)]


def test_a_program_without_python_says_how_to_get_them(program, scenarios):
    for name in CLASSES:
        with pytest.raises(subprocess.CalledProcessError) as failure:
            program("check", scenarios / "quickstart.yml", f"--set=tiers.global.policy={name}")
        assert "pip install" in failure.value.stderr
