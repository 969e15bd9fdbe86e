"""What surrounds the training of a user's script: its files, its exceptions, Ctrl-C, and the keys that it overrides."""

import os
import signal
import subprocess
import sys
import time
import traceback
import warnings
from pathlib import Path

import numpy as np
import pytest
import torch
import torch.nn.functional as F
from torch import nn
from torch.utils.data import DataLoader, TensorDataset, WeightedRandomSampler

import hcddl.torch

X = torch.randn(64, 4, generator=torch.Generator().manual_seed(0))
DATA = TensorDataset(X, (X[:, 0] > 0).long())
SCENARIO = {"topology": "flat(2)", "training": {"rounds": 2}, "deploy": {"start_timeout": "5min"}}


def learner(module=lambda: nn.Linear(4, 2), data=DATA, **options):
    return hcddl.torch.learner(module, data, test=DATA, **options)


def fit(model, loader, lr=0.1):
    optimizer = torch.optim.SGD(model.parameters(), lr)
    for inputs, targets in loader:
        optimizer.zero_grad()
        F.cross_entropy(model(inputs), targets).backward()
        optimizer.step()


def test_a_local_deployment_keeps_files_and_raises_the_exception(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("step.txt").write_text("2")

    class OutOfData(Exception):
        pass

    class Saving(hcddl.Learner):
        tensors, flops = (("w", [1]),), 1

        def first(self, seed):
            return np.zeros(1, np.float32)

        def evaluate(self, params, shard):
            return 1.0, 0.5, 1

        def train(self, shard, version, params, steps, key):
            if version == 1:
                raise OutOfData("no second round")
            np.save(f"client{shard}.npy", params + int(Path("step.txt").read_text()))
            return params, 1.0, 1

    with pytest.raises(OutOfData) as raised:
        hcddl.deploy(SCENARIO, learner=Saving, local=True, out="run")
    assert 'raise OutOfData("no second round")' in "".join(traceback.format_exception(raised.value))
    assert np.load("client0.npy") == np.load("client1.npy") == 2


def test_a_noisy_summed_loss_is_reported_per_sample():
    def loss(model, batch):
        return (model(batch[0]) * 0 + 3 + 0.3 * torch.randn(len(batch[0]), 2)).sum()

    run = hcddl.simulate(SCENARIO, learner=learner(loss=loss), set={"evaluation.metrics": ["loss", "train_loss"]})
    assert [run.loss, run.summary.metrics["train_loss"]] == pytest.approx([6, 6], abs=0.3)


def test_an_unclear_reduction_is_said_and_can_be_stated():
    def loss(model, batch):
        return model(batch[0]).norm()

    with pytest.warns(hcddl.HcddlWarning, match="as if it were a mean"):
        assumed = hcddl.simulate(SCENARIO, learner=learner(loss=loss))
    with warnings.catch_warnings():
        warnings.filterwarnings("error", ".*as if it were")
        stated = hcddl.simulate(SCENARIO, learner=learner(loss=loss, reduction="sum"))
    assert stated.loss == pytest.approx(assumed.loss / 32)


@pytest.mark.parametrize("reads_rate", [False, True])
def test_a_study_names_no_best_level_of_an_overridden_key(reads_rate):
    key = "training.optimizer.learning_rate"
    own = learner(fit=(lambda *given: fit(*given, hcddl.torch.client().lr)) if reads_rate else fit)
    study = {"scenario": SCENARIO, "axes": {key: [0.001, 0.5]}, "tuned": key, "seeds": {"repeats": 1, "tuning": 1}}
    with pytest.warns(hcddl.HcddlWarning) as caught:
        done = hcddl.study(study, learner=own)
    said = " ".join(str(one.message) for one in caught)
    assert done.runs[f"tuned.{key}"].to_pylist() == [0.5 if reads_rate else "no effect"]
    assert ("`fit` does not read" not in said) == ("the best `" in said) == reads_rate


@pytest.mark.parametrize(
    ("given", "policy"),
    [
        (lambda: {"learner": learner()}, "sync"),
        (lambda: {"learner": learner(fit=fit)}, "fedavg"),
        (lambda: {"learner": learner(lambda: nn.Sequential(nn.BatchNorm1d(4), nn.Linear(4, 2)))}, "fedavg"),
        (lambda: {"model": nn.Sequential(nn.Flatten(), nn.Linear(64, 10))}, "sync"),
        (lambda: {"model": nn.Sequential(nn.Flatten(), nn.Linear(64, 10), nn.BatchNorm1d(10))}, "fedavg"),
    ],
)
def test_the_default_policy_suits_the_code(given, policy):
    options = given()
    default, named = (hcddl.simulate(SCENARIO, policy=one, check=True, **options) for one in (None, policy))
    assert default.summary.trace_digest == named.summary.trace_digest


@pytest.mark.parametrize("result", [lambda model: model, lambda model: (0.5, 0.9), nn.Module.state_dict])
def test_a_wrong_result_of_fit_names_fit(result):
    with pytest.raises(TypeError, match="`fit` must return"):
        hcddl.simulate(SCENARIO, learner=learner(fit=lambda model, _: result(model)))


def test_a_weighted_sampler_leaves_the_dataset_whole():
    loaders = [DataLoader(DATA, 4, sampler=WeightedRandomSampler([1] * 64, 8))] * 2
    run = hcddl.simulate(SCENARIO, learner=learner(data=loaders, fit=lambda _, loader: {"size": len(loader.dataset)}))
    assert run.metrics["fit_size"][-1].as_py() == 64


INTERRUPTED = """
import os, signal, sys, hcddl
signal.signal(signal.SIGINT, signal.default_int_handler)
from test_scripts import SCENARIO, fit, learner
version, threads, has_batches = map(int, sys.argv[1:])

def endless(model, loader):
    fit(model, loader)
    # The trial before the run has one batch.
    while len(loader) > 1 and hcddl.torch.client().version == version and not os.path.exists("mended"):
        os.makedirs("begun", exist_ok=True)
        if has_batches:
            fit(model, loader)

options = dict(learner=learner(fit=endless), policy="fedasync", set={"training.rounds": 6, "training.batch_size": 8})
try:
    hcddl.simulate(SCENARIO, out="run", threads=threads, **options)
except KeyboardInterrupt:
    os.mkdir("mended")
    for run in (hcddl.resume("run"), hcddl.simulate(SCENARIO, **options)) if has_batches else ():
        print(run.summary.trace_digest + run.summary.weight_digest)
"""


@pytest.mark.parametrize(("version", "threads", "presses"), [(0, 1, 1), (2, 2, 1), (2, 1, 2)])
def test_ctrl_c_ends_a_job_that_never_would(tmp_path, version, threads, presses):
    command = [sys.executable, "-c", INTERRUPTED, *map(str, (version, threads, 2 - presses))]
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(filter(None, sys.path))}
    with subprocess.Popen(command, cwd=tmp_path, env=environment, stdout=subprocess.PIPE) as script:
        try:
            while not (tmp_path / "begun").exists() and script.poll() is None:
                time.sleep(0.05)
            for _ in range(presses):
                script.send_signal(signal.SIGINT)
                time.sleep(2)
            digests = script.communicate(timeout=120)[0].split()
        finally:
            script.kill()
    assert (tmp_path / "mended").exists()
    assert presses == 2 or digests[0] == digests[1]


@pytest.mark.parametrize("policy", ["fedavg", "mifa"])
def test_nodes_import_the_package_only_for_python_components(tmp_path, policy):
    command = tmp_path / "hcddl"
    lines = [
        "import sys, _hcddl_command",
        "code = _hcddl_command.main()",
        "print('numpy' in sys.modules, file=sys.stderr)",
    ]
    command.write_text("\n".join([f"#!{sys.executable}", *lines, "sys.exit(code)"]))
    command.chmod(0o755)
    (tmp_path / "s.yml").write_text(f"{{topology: flat(1), model: softmax, tiers: {{global: {{policy: {policy}}}}}}}")
    environment = {
        "PATH": os.environ["PATH"],
        "HOME": str(tmp_path),
        "PYTHONPATH": str(Path(hcddl.__file__).parents[1]),
    }
    words = [command, "deploy", "s.yml", "--local", "--out=run", "--set=training.rounds=2"]
    subprocess.run(words, cwd=tmp_path, env=environment, check=True)
    assert (tmp_path / "run/nodes/worker1/log.txt").read_text().split()[-1] == str(policy == "mifa")
