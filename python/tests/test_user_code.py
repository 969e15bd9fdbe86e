"""A script sees, under hcddl, what it would see in a plain loop."""

import json
import pickle
import random
import runpy
import time
import warnings
from pathlib import Path

import numpy as np
import pytest
import torch
import torch.nn.functional as F
from torch import nn
from torch.utils.data import DataLoader, Subset, SubsetRandomSampler, TensorDataset

import hcddl.torch

pytestmark = pytest.mark.filterwarnings("error::hcddl.HcddlWarning", "ignore:.*accuracy")

X = torch.randn(120, 4, generator=torch.Generator().manual_seed(0))
Y = (X.sum(1) > 0).long()
DATA = TensorDataset(X, Y)
SCENARIO = {
    "topology": "flat(2)",
    "tiers": {"global": {"policy": "fedavg"}},
    "training": {"rounds": 3, "batch_size": 10},
}
STUDY = {"scenario": SCENARIO, "seeds": {"data": 1, "init": 1, "interleaving": 1}}


def learner(module=lambda: nn.Linear(4, 2), data=DATA, test=DATA, **options):
    return hcddl.torch.learner(module, data, test=test, **options)


def epoch(model, loader):
    for inputs, targets in loader:
        gradients = torch.autograd.grad(F.cross_entropy(model(inputs), targets), list(model.parameters()))
        for parameter, gradient in zip(model.parameters(), gradients, strict=True):
            parameter.data -= 0.1 * gradient


def test_a_stated_task_gives_metrics_and_predictions():
    def loss(model, batch):
        return F.softplus(model(batch[0])[:, 0] * (1 - 2 * batch[1])).mean()

    run = hcddl.simulate(SCENARIO, learner=learner(lambda: nn.Linear(4, 1), loss=loss, task="binary"))
    chosen = F.linear(X, **run.state_dict())[:, 0] > 0
    assert run.accuracy == pytest.approx((chosen == Y).float().mean().item())
    assert run.predict(X)["prediction"].to_pylist() == chosen.tolist()


def test_no_label_is_dropped():
    shifted = TensorDataset(X, Y + 1)
    options = {"data": shifted, "test": shifted, "loss": lambda outputs, targets: F.cross_entropy(outputs, targets - 1)}
    with pytest.warns(hcddl.HcddlWarning, match="pass `task=`"):
        assert hcddl.simulate(SCENARIO, learner=learner(**options)).accuracy is None
    with pytest.raises(Exception, match="the label 2 is not among"):
        hcddl.simulate(SCENARIO, learner=learner(**options, task="multiclass"))


def test_each_pass_is_shuffled_anew_and_a_resumed_run_goes_on_from_there(tmp_path):
    def fit(model, loader):
        epoch(model, batches := [next(iter(loader)) for _ in range(20)])
        return {"seen": len(torch.cat([inputs[:, 0] for inputs, _ in batches]).unique())}

    whole = hcddl.simulate(SCENARIO, learner=learner(fit=fit))
    assert whole.metrics["fit_seen"][-1].as_py() > 50
    assert whole.summary.gradient_steps == 6 * 20
    hcddl.simulate(SCENARIO, learner=learner(fit=fit), out=tmp_path, on_round=lambda row: row["version"] == 1)
    assert hcddl.resume(tmp_path).summary.weight_digest == whole.summary.weight_digest


def test_the_trial_leaves_no_trace(tmp_path, capfd):
    calls = [0, 0]

    def fit(model, loader):
        client = hcddl.torch.client()
        calls[client.id] += len(loader)
        print("trained")
        (folder := tmp_path / f"{client.id}-{client.version}").mkdir()
        torch.save(model.state_dict(), folder / "model.pt")
        model.load_state_dict(torch.load(folder / "model.pt"))
        with (tmp_path / "log").open("a") as log:
            log.write("x")
        epoch(model, loader)

    with pytest.warns(hcddl.HcddlWarning, match="`calls`.*client_state"):
        hcddl.simulate(SCENARIO, learner=learner(fit=fit), threads=2)
    assert (calls, (tmp_path / "log").read_text(), capfd.readouterr().out.count("trained")) == ([18, 18], "x" * 6, 6)


def test_a_variable_that_a_server_rule_changes_reaches_the_clients():
    shared = {"round": 0}

    @hcddl.server_rule
    def counting(model, updates, state):
        shared["round"] += 1
        return updates[0].tensors

    def fit(model, loader):
        epoch(model, loader)
        return shared

    with pytest.warns(hcddl.HcddlWarning, match="`shared`"):
        run = hcddl.simulate(SCENARIO, learner=learner(fit=fit), aggregator=counting, threads=2)
    assert run.summary.metrics["fit_round"] == 2


def test_sleep_takes_virtual_time():
    def fit(model, loader):
        time.sleep(5 * hcddl.torch.client().id)
        epoch(model, loader)

    assert hcddl.simulate(SCENARIO, learner=learner(fit=fit)).summary.virtual_time_s == pytest.approx(15, abs=0.5)


def test_a_learner_and_a_server_rule_follow_the_scripts_seed():
    @hcddl.server_rule
    def noisy(model, updates, state):
        return {name: value + np.random.normal(0, 0.01, value.shape) for name, value in updates[0].tensors.items()}

    def digest(seed, **options):
        torch.manual_seed(seed)
        return hcddl.simulate(SCENARIO, learner=learner(), aggregator=noisy, **options).summary.weight_digest

    assert digest(1) == digest(1) == digest(2, set={"seed": 1}) != digest(2)


def test_a_flower_script_keeps_its_seeds_and_pickles_its_history():
    import flwr

    from hcddl.flower import start_simulation

    class Client(flwr.client.NumPyClient):
        def fit(self, parameters, config):
            return parameters, 1, {}

    def first_draw(seed):
        random.seed(seed)
        strategy = flwr.server.strategy.FedAvg(
            fraction_evaluate=0,
            initial_parameters=flwr.common.ndarrays_to_parameters([np.zeros(1)]),
            evaluate_fn=lambda *_: (random.random(), {}),
        )
        scenario = {"devices": {"workers": {"name": "pi-4b", "step_time": "1s"}}}
        options = {"num_clients": 2, "strategy": strategy, "scenario": scenario, "threads": 1}
        history = start_simulation(client_fn=lambda context: Client().to_client(), **options)
        assert json.dumps(vars(history)) and history.run.summary.commits == 1
        return pickle.loads(pickle.dumps(history)).losses_centralized[0][1]

    assert [first_draw(seed) for seed in (5, 6)] == [random.Random(seed).random() for seed in (5, 6)]


class Settings:
    def __init__(self, scale):
        self.scale = scale


def scaled(settings):
    return lambda outputs, targets: settings.scale * F.cross_entropy(outputs, targets)


@pytest.mark.parametrize(
    "options",
    [
        lambda n: {"data": [Subset(DATA, [*range(50), 50 + n]), Subset(DATA, range(60, 120))]},
        lambda n: {"data": [DataLoader(DATA, 10, sampler=SubsetRandomSampler(range(n, 50 + n)))] * 2},
        lambda n: {"loss": scaled(Settings(n))},
    ],
)
def test_a_study_notices_other_splits_and_objects(tmp_path, options):
    warnings.filterwarnings("ignore", "`training.batch_size` has no effect: the loaders")
    for _ in range(2):
        hcddl.study(STUDY, learner=learner(**options(1)), out=tmp_path)
    with pytest.raises(hcddl.HcddlError, match="changed since"):
        hcddl.study(STUDY, learner=learner(**options(2)), out=tmp_path)


def test_a_study_names_what_it_cannot_compare(tmp_path):
    (file := tmp_path / "scale").write_text("1")
    own = learner(loss=lambda outputs, targets: float(file.read_text()) * F.cross_entropy(outputs, targets))
    hcddl.study(STUDY, learner=own, out=tmp_path / "study")
    with pytest.warns(hcddl.HcddlWarning, match="without a check of the files of `file`;"):
        hcddl.study(STUDY, learner=own, out=tmp_path / "study")


@pytest.mark.parametrize(
    ("varied", "words"),
    [
        ({"axes": {"training.optimizer.lr": [0.01, 0.5]}}, "all levels give the same loss|`fit` does not read"),
        ({"seeds": {"data": 1, "init": 3, "interleaving": 1}}, "all seeds give the same loss"),
    ],
)
def test_a_study_says_when_the_code_ignores_what_it_varies(varied, words):
    with pytest.warns(hcddl.HcddlWarning, match=words):
        hcddl.study(STUDY | varied, learner=learner(nn.Linear(4, 2), fit=epoch))
    assert len(set(hcddl.study(STUDY | varied, learner=learner()).runs["loss"].to_pylist())) > 1


def test_a_loaded_run_checks_its_module(tmp_path):
    def register(seed, activation):
        torch.manual_seed(seed)
        return learner(nn.Sequential(nn.Linear(4, 8).requires_grad_(False), activation, nn.Linear(8, 2)))

    expected = hcddl.simulate(SCENARIO, learner=register(1, nn.ReLU()), out=tmp_path).predict(X)
    register(2, nn.ReLU())
    with pytest.raises(hcddl.HcddlError, match="other frozen weights"):
        hcddl.load(tmp_path).predict(X)
    register(1, nn.Tanh())
    with pytest.warns(hcddl.HcddlWarning, match="code.* has changed"):
        hcddl.load(tmp_path).predict(X)
    register(1, nn.ReLU())
    assert hcddl.load(tmp_path).predict(X) == expected


def test_clients_are_evaluated_with_their_state():
    def fit(model, loader):
        hcddl.client_state()["score"] = (1 + hcddl.torch.client().id) / 4
        epoch(model, loader)

    own = learner(
        test=[DATA] * 2, fit=fit, evaluate=lambda *_: {"loss": 1, "accuracy": hcddl.client_state().get("score", 0)}
    )
    run = hcddl.simulate(SCENARIO, learner=own, set={"evaluation.metrics": ["clients"]})
    assert run.summary.metrics["client_accuracy_mean"] == pytest.approx(0.375)


def test_fedproto_sends_only_its_prototypes():
    path = Path(__file__).parents[1] / "examples/fedproto.py"
    summary = runpy.run_path(str(path))["summary"]
    assert sum(bool(line) for line in path.read_text().splitlines()) <= 30
    assert summary.metrics["client_accuracy_mean"] > 0.9
    for size in (summary.bytes_up, summary.bytes_down):
        assert 1320 <= size / summary.client_fits < 1600


def test_a_module_keeps_its_mode():
    module = nn.Sequential(nn.Linear(4, 2), nn.Dropout(0.1))
    hcddl.simulate(SCENARIO, learner=learner(module), threads=1)
    assert all(part.training for part in module.modules())
