"""DP-SGD for `hcddl.torch.learner` against Opacus, and the generators of deployed code."""

import json
import os
import random
import subprocess
import sys

import numpy as np
import pytest
import torch
from opacus import GradSampleModule
from opacus.accountants import RDPAccountant
from opacus.optimizers import DPOptimizer
from safetensors import safe_open
from safetensors.torch import load_file
from torch import nn

import hcddl
import hcddl.torch
from hcddl._jobs import SecretSeed, seed_of, seeded

X = torch.randn(24, 4, generator=torch.Generator().manual_seed(0))
Y = (X.sum(1) > 0).long()
SAMPLES = list(zip(X, Y, strict=True))


def make():
    torch.manual_seed(1)
    return nn.Sequential(nn.Linear(4, 300), nn.Tanh(), nn.Linear(300, 2))


def train(out, privacy, *, batch=24, module=make, partition="iid", **task):
    hcddl.torch.learner(module, SAMPLES, name="private", **{"test": SAMPLES, **task})
    training = {"rounds": 3, "batch_size": batch, "local": {"steps": 1}, "optimizer": {"lr": 0.1}, "privacy": privacy}
    scenario = {"topology": "flat(1)", "learner": "private", "training": training, "partition": partition}
    hcddl.simulate({**scenario, "tiers": {"global": {"policy": "fedavg"}}}, threads=1, out=out)
    return load_file(out / "model.safetensors")


@pytest.mark.filterwarnings("ignore:Full backward hook")
@pytest.mark.parametrize("loss", [None, lambda model, batch: nn.functional.cross_entropy(model(batch[0]), batch[1])])
def test_clipped_steps_are_those_of_opacus(tmp_path, loss):
    ours, module = train(tmp_path, {"max_grad_norm": 5, "noise_multiplier": 0}, loss=loss), make()
    wrapped, sgd = GradSampleModule(module), torch.optim.SGD(module.parameters(), lr=0.1)
    optimizer = DPOptimizer(sgd, noise_multiplier=0, max_grad_norm=5, expected_batch_size=24)
    for _ in range(3):
        optimizer.zero_grad()
        nn.functional.cross_entropy(wrapped(X), Y).backward()
        optimizer.step()
    torch.testing.assert_close(ours, dict(module.state_dict()))


@pytest.mark.filterwarnings("ignore:Optimal order")
def test_the_noise_has_the_accounted_size(tmp_path):
    weights = train(tmp_path, {"max_grad_norm": 0.5, "noise_multiplier": 2}, batch=2)
    moved = torch.cat([(weights[name] - first).ravel() for name, first in make().state_dict().items()])
    assert float(moved.std()) == pytest.approx(0.1 * 0.5 * 2 / 2 * 3**0.5, rel=0.06)
    accountant = RDPAccountant()
    accountant.history = [(2, 2 / 24, 3)]
    with safe_open(tmp_path / "model.safetensors", "pt") as file:
        label = json.loads(file.metadata()["privacy"])["epsilon"]
    assert (label["epsilon"], label["unit"]) == (pytest.approx(accountant.get_epsilon(label["delta"])), "sample")


def remembering(model, batch):
    hcddl.client_state()["last"] = batch[0]
    return model(batch[0]).sum()


@pytest.mark.parametrize(
    ("task", "message"),
    [
        ({"fit": lambda model, batches: None}, "use Opacus"),
        ({"test": None}, "pass `test=`"),
        ({"partition": "by_class"}, "one label changes"),
        ({"module": lambda: nn.Sequential(nn.Linear(4, 2), nn.BatchNorm1d(2))}, "batch normalisation"),
        ({"loss": remembering}, "keep no state"),
    ],
)
def test_what_clipping_cannot_protect_is_refused(tmp_path, task, message):
    with pytest.raises((ValueError, hcddl.HcddlError), match=message):
        train(tmp_path, {"noise_multiplier": 1}, **task)


def test_a_secret_seed_determines_no_generator():
    draws = []
    for _ in range(2):
        with seeded(seed_of(SecretSeed(1), "derived")):
            again = torch.Generator().manual_seed(torch.initial_seed())
            draws += [random.random(), np.random.random()]
            draws += [float(torch.rand(1, dtype=torch.float64, generator=source)) for source in (None, again)]
    assert len(set(draws)) == 8


NOISY = """import os
import numpy as np
import hcddl

@hcddl.learner
class Noisy(hcddl.Learner):
    tensors, flops = [("w", [4])], 0
    def samples(self, shard): return 1
    def first(self, seed): return np.zeros(4, np.float32)
    def evaluate(self, params, shard): return 1.0, 1.0, 1
    def train(self, shard, version, params, steps, key):
        if os.environ["USES_OPACUS"]:
            import opacus
        return np.random.default_rng(key).random(4, np.float32), 0.0, 1
"""


@pytest.mark.parametrize(("opacus", "deploy"), [("", "{}"), ("", "{noise: secret}"), ("yes", "{}")])
def test_deployed_generators_are_secret_where_noise_needs_it(tmp_path, opacus, deploy):
    (tmp_path / "task.py").write_text(NOISY)
    (tmp_path / "s.yml").write_text(
        f"topology: flat(1)\nlearner: noisy\ndeploy: {deploy}\n"
        "training: {rounds: 1}\ntiers: {global: {policy: fedavg}}"
    )
    env = os.environ | {"HCDDL_PYTHON": "task", "HOME": str(tmp_path)}

    def call(line, opacus=""):
        command = [sys.executable, "-m", "hcddl", *line.split()]
        done = subprocess.run(
            command, cwd=tmp_path, env=env | {"USES_OPACUS": opacus}, capture_output=True, text=True, check=False
        )
        return done.stdout + done.stderr

    said, is_secret = (
        call("sim s.yml --out a") + call("deploy s.yml --local --out b", opacus),
        bool(opacus) or deploy != "{}",
    )
    assert ("operating system" if is_secret else "can be drawn again") in said, said
    simulated, deployed = (load_file(tmp_path / run / "model.safetensors")["w"] for run in "ab")
    assert torch.equal(simulated, deployed) != is_secret
    assert ("were secret" in call("replay b")) == is_secret


def test_noise_from_a_budget_has_the_accounted_size(tmp_path):
    weights = train(tmp_path, {"epsilon": 0.5}, batch=2)
    moved = torch.cat([(weights[name] - first).ravel() for name, first in make().state_dict().items()])
    terms = json.loads((tmp_path / "summary.json").read_text())["privacy"]["epsilon"]
    noise = terms["history"][0]["nodes"][0]["noise_multiplier"]
    assert noise > 1.5
    assert float(moved.std()) == pytest.approx(0.1 * noise / 2 * 3**0.5, rel=0.06)
