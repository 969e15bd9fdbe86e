"""What users' code does behind an adapter is followed, refused or reported."""

import functools
import time

import pytest
import torch
from flower_apps import IDEAL
from test_torch_learner import IMAGES, PAIRS, mlp, segmenter, simulate
from torch import nn
from torch.nn import functional

import hcddl
import hcddl.flower
import hcddl.torch

pytestmark = pytest.mark.filterwarnings("error::hcddl.HcddlWarning", "ignore:the final", "ignore:.*never contributed")


def learner(**options):
    return hcddl.torch.learner(mlp, [PAIRS] * 2, test=PAIRS, **options)


def test_a_failed_run_warns_or_raises_with_its_cause(tmp_path):
    diverging = learner(fit=lambda model, _: model[2].bias.data.fill_(torch.inf)[0])
    with pytest.warns(hcddl.HcddlWarning, match="the run failed after 0 commits: .*not finite"):
        assert "Failed" in simulate(diverging, 2).summary.reason
    with pytest.raises(hcddl.HcddlError, match="not finite"):
        simulate(diverging, 2, check=True, out=tmp_path)
    assert "Failed" in hcddl.load(tmp_path).summary.reason
    assert simulate(learner(), 2, check=True).summary.commits == 3


def from_the_second_round(change):
    def fit(model, batches):
        if hcddl.torch.client().version:
            with torch.no_grad():
                change(model)

    return learner(fit=fit)


@pytest.mark.parametrize("threads", [1, 2])
@pytest.mark.parametrize(
    "change", [lambda model: model[0].weight[1, 1].add_(1), lambda model: model[0].weight.data.mul_(0.99)]
)
def test_frozen_weights_must_stay_as_they_are(change, threads):
    with pytest.raises(ValueError, match=r"frozen parameter `0\.weight`"):
        simulate(from_the_second_round(change), 2, threads=threads)


def test_frozen_weights_may_be_loaded_again():
    reloading = from_the_second_round(lambda model: model.load_state_dict(model.state_dict()))
    assert simulate(reloading, 2).summary.commits == 3


def test_a_trainable_layer_may_rest_at_first():
    def fit(model, batches):
        model[0].requires_grad_(hcddl.torch.client().version >= 2)
        for x, y in batches:
            functional.cross_entropy(model(x), y).backward()
        torch.optim.SGD(model.parameters(), 0.1).step()

    staged = hcddl.torch.learner(lambda: mlp().requires_grad_(), PAIRS, test=PAIRS, fit=fit)
    weights = [simulate(staged, 1, {"training.rounds": n}).state_dict()["0.weight"] for n in (1, 2, 3)]
    assert torch.equal(*weights[:2]) and not torch.equal(*weights[1:])


def test_a_loss_cannot_unfreeze_a_layer():
    def loss(model, batch):
        if hcddl.torch.client().version:
            model.requires_grad_()
        return functional.cross_entropy(model(batch[0]), batch[1])

    with pytest.raises(ValueError, match=r"frozen parameter `0\.weight`"):
        simulate(learner(loss=loss), 2)


def test_no_job_outlasts_its_run():
    calls = []

    class Slow(hcddl.Learner):
        tensors, batch, flops, _parallel = (("w", [1]),), 1, 1.0, True

        def samples(self, shard):
            return 1

        def first(self, seed):
            return torch.zeros(1).numpy()

        def gradient(self, shard, batch, params, key):
            time.sleep(0.05)
            calls.append(shard)
            return params + 1, 1.0, 1

        def evaluate(self, params, shard):
            return 1.0, 0.5, 1

    scenario = {"topology": "flat(16)", "training": {"rounds": 1}}
    hcddl.simulate(scenario, learner=hcddl.learner(Slow), policy="async", threads=2)
    ended = len(calls)
    time.sleep(0.3)
    assert len(calls) == ended


def train_as_model(change):
    class Changing(nn.Sequential):
        def __init__(self):
            super().__init__(nn.Flatten(), nn.Linear(64, 8).requires_grad_(False), nn.Linear(8, 10))

        def forward(self, x):
            if self.training:
                change(self[1].weight)
            return super().forward(x)

    hcddl.simulate({"topology": "flat(2)", "training": {"rounds": 2}}, model=hcddl.torch.model(Changing))


def test_a_model_on_the_scenarios_data_cannot_unfreeze_a_layer():
    with pytest.raises(ValueError, match=r"frozen parameter `1\.weight`"):
        train_as_model(lambda weight: weight.requires_grad_())


def test_a_model_on_the_scenarios_data_says_that_changes_in_place_are_lost():
    with pytest.warns(hcddl.HcddlWarning, match=r"in-place changes of `1\.weight`"):
        train_as_model(lambda weight: weight.mul_(0.9))


@pytest.mark.parametrize(
    ("make", "data", "function", "module"),
    [
        (mlp, PAIRS, functional.cross_entropy, nn.CrossEntropyLoss()),
        (
            segmenter,
            IMAGES,
            functools.partial(functional.cross_entropy, ignore_index=-1),
            nn.CrossEntropyLoss(ignore_index=-1),
        ),
    ],
)
def test_a_functional_loss_equals_its_module(make, data, function, module):
    one, other = (simulate(hcddl.torch.learner(make, data, test=data, loss=loss)) for loss in (function, module))
    assert (one.summary.weight_digest, one.accuracy) == (other.summary.weight_digest, other.accuracy)
    assert one.accuracy is not None


APP = """
from flower_apps import client_app, model
from flwr.serverapp import ServerApp
from flwr.serverapp.strategy import FedAvg
import {module} as helper

server, client = ServerApp(), client_app()

@server.main()
def main(grid, context):
    start = helper.monotonic()
    FedAvg().start(grid, model(0), 3)
    print(round(helper.monotonic() - start))
"""


@pytest.mark.parametrize("module", ["stopwatch", "timing.stopwatch"])
def test_the_other_files_of_an_app_see_virtual_time(tmp_path, capsys, module):
    (tmp_path / "pyproject.toml").write_text(
        '[tool.flwr.app.components]\nserverapp = "timed:server"\nclientapp = "timed:client"\n'
    )
    (tmp_path / "timed.py").write_text(APP.format(module=module))
    (tmp_path / "timing").mkdir()
    (tmp_path / f"{module.replace('.', '/')}.py").write_text("from time import monotonic\n")
    for _ in range(2):
        hcddl.flower.run_app(tmp_path, IDEAL, num_supernodes=2, threads=1)
        assert capsys.readouterr().out == "3\n"
