"""Tuning with arrays and with a PyTorch learner."""

import numpy as np
import pytest
import torch
from torch.utils.data import TensorDataset

import hcddl
import hcddl.torch

pytestmark = pytest.mark.filterwarnings("ignore:the runs on fresh seeds")

SCENARIO = {
    "topology": "flat(2)",
    "training": {"rounds": 3, "target_accuracy": 0.9, "optimizer": {"learning_rate": 1e-4}},
    "tiers": {"global": {"policy": "fedavg"}},
}
SEARCH = {"space": {"training.optimizer.learning_rate": [1e-6, 2.0]}, "budget": "1steps", "threads": 1}


def samples(seed):
    y = np.arange(60) % 3
    return (3 * np.eye(3)[y] + np.random.default_rng(seed).normal(0, 0.3, (60, 3))).astype("f4"), y


def test_the_best_scenario_runs_on_arrays_and_the_search_continues(tmp_path):
    own = {"model": "softmax", "dataset": (samples(1), samples(2))}
    tuned = hcddl.tune(SCENARIO, out=tmp_path, **SEARCH, **own)
    assert (tuned.verdict, tuned.changes) == ("improved", {"training.optimizer.learning_rate": 2.0})
    assert hcddl.simulate(tuned.best, **own).accuracy >= 0.9
    assert hcddl.tune(SCENARIO, out=tmp_path, **SEARCH, **own) == tuned
    with pytest.raises(hcddl.HcddlError, match="such as 5min"):
        hcddl.tune(SCENARIO, budget=300, **own)


def test_a_torch_learner_is_selected_on_its_validation_data():
    train, validation = (TensorDataset(*map(torch.as_tensor, samples(seed))) for seed in (1, 2))
    mislabelled = TensorDataset(train.tensors[0], (train.tensors[1] + 1) % 3)

    def tune(**more):
        learner = hcddl.torch.learner(lambda: torch.nn.Linear(3, 3), train, test=mislabelled, **more)
        return hcddl.tune(SCENARIO, learner=learner, **SEARCH)

    with pytest.raises(hcddl.ScenarioError, match="validation="):
        tune()
    tuned = tune(validation=validation)
    assert (tuned.verdict, tuned.changes) == ("unconfirmed", {"training.optimizer.learning_rate": 2.0})
