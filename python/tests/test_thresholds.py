"""A tuned decision threshold holds for every score and every saved model of a run."""

import io

import numpy as np
import pandas as pd
import pytest
from safetensors import safe_open
from test_logs import cli

import hcddl

pytestmark = pytest.mark.filterwarnings("ignore::hcddl.HcddlWarning")
DATASET = {"name": "table", "train": "train.csv", "test": "test.csv", "label": "ill", "validation": 0.3}
SCENARIO = {"topology": "flat(2)", "model": "softmax", "training": {"rounds": 5}, "dataset": DATASET}


@pytest.fixture(autouse=True)
def tables(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    random = np.random.default_rng(0)
    for folder in (tmp_path, tmp_path / "sites/a", tmp_path / "sites/b"):
        folder.mkdir(parents=True, exist_ok=True)
        for name in ("train.csv", "test.csv"):
            x, noise = random.normal(size=(2, 300))
            pd.DataFrame({"x": x, "ill": np.where(x + noise > 1.5, "yes", "no")}).to_csv(folder / name, index=False)


def accuracy(model, file):
    return np.mean(pd.read_csv(io.StringIO(cli(f"predict {model} {file}").stdout)).prediction == pd.read_csv(file).ill)


def test_clients_at_sites_are_scored_with_it():
    evaluation = {"threshold": "f1", "metrics": ["accuracy", "clients"]}
    scores = hcddl.simulate(SCENARIO | {"sites": "sites", "evaluation": evaluation}, out="run").summary.metrics
    assert scores["client_accuracy[worker1]"] == pytest.approx(accuracy("run", "sites/a/test.csv"))


@pytest.mark.parametrize("train", [hcddl.simulate, lambda *args, **more: hcddl.deploy(*args, local=True, **more)])
def test_the_further_models_of_a_policy_have_it(train):
    scenario = SCENARIO | {"tiers": {"global": {"policy": "ifca"}}, "evaluation": {"threshold": "f1"}}
    scores, model = train(scenario, out="run").summary.metrics, "run/model.cluster1.safetensors"
    assert "decision_threshold" in safe_open(model, "np").metadata()
    assert scores["accuracy[cluster1]"] == pytest.approx(accuracy(model, "test.csv"))
