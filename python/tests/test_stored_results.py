"""Stored results belong to the code that made them, and an exception in that code loses no run."""

import contextlib
import runpy
import subprocess
import sys

import pytest

import hcddl

pytestmark = pytest.mark.filterwarnings(
    "error::hcddl.HcddlWarning", "ignore:the final accuracy", "ignore:.*`calls`, `seen`"
)

SCRIPT = """
import torch, hcddl.torch
from torch import nn
SCALE, CONFIG, calls, seen = 1.0, {"power": 1}, 0, []
x = torch.randn(40, 4, generator=torch.Generator().manual_seed(0))
data = torch.utils.data.TensorDataset(x, x.argmax(1))

class Net(nn.Module):
    def __init__(self):
        super().__init__()
        self.a, self.b = nn.Linear(4, 6), nn.Linear(6, 4)

    def forward(self, x):
        global calls
        calls += 1
        seen.append(len(x))
        return SCALE * self.b(self.a(x).relu()) ** CONFIG["power"]

learner = hcddl.torch.learner(Net, data, test=data, loss=nn.CrossEntropyLoss(label_smoothing=0.0))
study = {"scenario": {"topology": "flat(2)", "training": {"rounds": 2}}, "seeds": {"data": 1, "init": 1, "interleaving": 1}}
for _ in range(2):
    assert hcddl.study(study, learner=learner, out="study", threads=1).runs.num_rows == 1
"""


@pytest.fixture
def run_script(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def run(text):
        (tmp_path / "script.py").write_text(text)
        runpy.run_path(str(tmp_path / "script.py"), run_name="__main__")

    return run


@pytest.mark.filterwarnings("ignore:.*accuracy")
@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("6", "7"),
        ("relu", "tanh"),
        ("1.0", "2.0"),
        ('"power": 1', '"power": 3'),
        ("seed(0)", "seed(1)"),
        ("=0.0", "=0.1"),
    ],
)
def test_a_finished_study_refuses_other_code(run_script, old, new):
    run_script(SCRIPT)
    with pytest.raises(hcddl.HcddlError, match="changed since"):
        run_script(SCRIPT.replace(old, new))


@pytest.mark.filterwarnings("ignore:.*accuracy")
@pytest.mark.slow
def test_a_study_accepts_the_same_code_in_another_process(run_script):
    # The study does not use this namesake of its dataset.
    hcddl.aggregator(lambda updates, weights, model: updates[0], name="digits")
    run_script(SCRIPT)
    subprocess.run([sys.executable, "-c", "# A comment.\n" + SCRIPT], check=True)


@pytest.mark.parametrize("has_checkpoint", [False, True])
def test_a_run_resumes_once_its_code_is_mended(tmp_path, has_checkpoint):
    def register(limit):
        @hcddl.server_rule
        def fragile(model, updates, state):
            state["round"] = state.get("round", 0) + 1
            if state["round"] > limit:
                raise KeyError("typo")
            return updates[state["round"] % 2].tensors

    tiers = {"global": {"policy": "fedavg", "aggregator": "fragile"}}
    scenario = {
        "topology": "flat(2)",
        "model": "softmax",
        "training": {"rounds": 6},
        "evaluation": {"every": 1},
        "tiers": tiers,
    }
    register(4)
    with pytest.raises(KeyError, match="typo"):
        hcddl.resume(
            hcddl.simulate(scenario, out=tmp_path, on_round=lambda row: has_checkpoint and row["version"] == 2)
        )
    register(9)
    with pytest.warns(hcddl.HcddlWarning, match="changed since") if has_checkpoint else contextlib.nullcontext():
        resumed = hcddl.resume(tmp_path, check=True)
    whole = hcddl.simulate(scenario)
    assert (resumed.summary.weight_digest, resumed.metrics) == (whole.summary.weight_digest, whole.metrics)


def test_errors_speak_of_arguments(tmp_path):
    scenario = {"topology": "flat(2)", "model": "softmax", "training": {"rounds": 20}}
    hcddl.simulate(scenario, out=tmp_path)
    for call, advice in [
        (lambda: hcddl.simulate(scenario, out=tmp_path), "`hcddl.resume`"),
        (lambda: hcddl.simulate(scenario, set={"training.round": 1}), "`set` training.round"),
        (lambda: hcddl.study({"scenario": scenario, "seeds": {"data": 3}}, max_runs=2), "`max_runs="),
        (lambda: hcddl.tune(scenario), 'set={"training.target_accuracy": 0.9}'),
    ]:
        with pytest.raises(hcddl.HcddlError, match=advice) as raised:
            call()
        assert "--" not in str(raised.value)
