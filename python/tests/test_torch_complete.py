"""Loaders, losses, Opacus, sites, metrics, personal models and predictions of `hcddl.torch.learner`."""

from collections import OrderedDict

import numpy as np
import pytest
import torch
from opacus import PrivacyEngine
from sklearn import metrics
from torch import nn
from torch.nn import functional as F
from torch.utils.data import DataLoader, SubsetRandomSampler, TensorDataset

import hcddl
import hcddl.torch

pytestmark = pytest.mark.filterwarnings("error::hcddl.HcddlWarning", "ignore:the final accuracy")


def samples(count, seed):
    x = torch.randn(count, 8, generator=torch.Generator().manual_seed(seed))
    return TensorDataset(x, x[:, :3].argmax(1))


DATA, TEST = [samples(64, seed) for seed in range(3)], samples(200, 9)
SCENARIO = {"topology": "flat(3)", "training": {"rounds": 4}, "tiers": {"global": {"policy": "fedavg"}}}


def net():
    return nn.Sequential(
        OrderedDict(body=nn.Linear(8, 16), norm=nn.BatchNorm1d(16), act=nn.ReLU(), head=nn.Linear(16, 3))
    )


def train(model, loader, optimizer=None):
    optimizer = optimizer or torch.optim.SGD(model.parameters(), lr=0.1)
    for x, y in loader:
        optimizer.zero_grad()
        F.cross_entropy(model(x), y).backward()
        optimizer.step()


def simulate(make=net, data=DATA, changes=None, threads=1, **options):
    learner = hcddl.torch.learner(make, data, **({"test": TEST} if data else {}) | options)
    return hcddl.simulate(SCENARIO, learner=learner, set=changes, threads=threads)


def outputs_of(run, make=net, **options):
    module = make().eval()
    module.load_state_dict(run.state_dict(**options))
    return module(TEST.tensors[0]).detach()


@pytest.mark.parametrize("data", [DATA, samples(190, 1)])
def test_loaders_make_the_batches(data):
    def load(one):
        return DataLoader(one, 10, drop_last=True)

    expected = simulate(
        data=data, changes={"training.batch_size": 10, "training.shuffle": False, "training.drop_last": True}
    )
    found = simulate(data=list(map(load, data)) if data is DATA else load(data), test=DataLoader(TEST, 7))
    assert found.summary.weight_digest == expected.summary.weight_digest
    assert found.summary.virtual_time_s == expected.summary.virtual_time_s
    assert found.loss == pytest.approx(expected.loss)


def test_samplers_choose_the_samples_in_any_process(tmp_path):
    whole = samples(90, 0)
    parts = [range(10), range(10, 40), range(40, 90)]
    loaders = [DataLoader(whole, 5, sampler=SubsetRandomSampler(part, torch.Generator())) for part in parts]

    def fit(model, loader):
        client = hcddl.torch.client()
        assert isinstance(loader, DataLoader) and (len(loader.dataset), loader.batch_size) == (len(parts[client.id]), 5)
        torch.save(torch.cat([x[:, 0] for x, _ in loader]).tolist(), tmp_path / f"{client.id}-{client.version}")
        train(model, loader)

    one, two = (simulate(data=loaders, fit=fit, threads=threads).summary for threads in (1, 2))
    assert (one.weight_digest, one.trace_digest) == (two.weight_digest, two.trace_digest)
    first, second = torch.load(tmp_path / "1-1"), torch.load(tmp_path / "1-2")
    assert first != second and sorted(second) == sorted(whole.tensors[0][10:40, 0].tolist())


class OwnLoss(nn.Module):
    def forward(self, logits, labels):
        return F.cross_entropy(logits, labels)


@pytest.mark.parametrize(
    "loss", [OwnLoss(), lambda a, b: F.cross_entropy(a, b), lambda a, b: F.cross_entropy(a(b[0]), b[1])]
)
def test_a_loss_takes_outputs_or_the_model(loss):
    assert simulate(loss=loss).summary.weight_digest == simulate().summary.weight_digest


@pytest.mark.filterwarnings("ignore:Secure RNG", "ignore:Full backward hook")
def test_opacus_runs_unchanged():
    def private(**options):
        def fit(model, loader):
            sgd = torch.optim.SGD(model.parameters(), lr=0.1)
            model, sgd, loader = PrivacyEngine().make_private(
                module=model, optimizer=sgd, data_loader=loader, **options
            )
            train(model, loader, sgd)

        return fit

    def run(fit, threads=1):
        return simulate(lambda: nn.Linear(8, 3), fit=fit, threads=threads).weights["weight"]

    plain = run(train)
    np.testing.assert_allclose(
        run(private(noise_multiplier=0, max_grad_norm=1e6, poisson_sampling=False)), plain, atol=1e-6
    )
    one, two = (run(private(noise_multiplier=1, max_grad_norm=1), threads) for threads in (1, 2))
    assert np.array_equal(one, two) and not np.allclose(one, plain, atol=0.01)


def test_the_built_in_metrics_are_those_of_scikit_learn():
    rows = [[{"x": x, "y": y} for x, y in part] for part in (*DATA, TEST)]
    wanted = {"evaluation.metrics": ["accuracy", "f1", "auroc", "confusion_matrix"]}
    run = simulate(
        data=rows[:3], test=rows[3], changes=wanted, outputs=lambda model, batch: (model(batch["x"]), batch["y"])
    )
    chances, truth = outputs_of(run).softmax(1), TEST.tensors[1]
    assert run.summary.metrics["f1"] == pytest.approx(metrics.f1_score(truth, chances.argmax(1), average="macro"))
    assert run.summary.metrics["auroc"] == pytest.approx(
        metrics.roc_auc_score(truth, chances, multi_class="ovr"), abs=0.01
    )
    assert np.array_equal(run.confusion_matrix, metrics.confusion_matrix(truth, chances.argmax(1)))
    for inputs in rows[3], TEST.tensors[0].double().numpy():
        predicted = run.predict(inputs)
        assert predicted["prediction"].to_pylist() == chances.argmax(1).tolist()
        np.testing.assert_allclose(predicted["probability_2"], chances[:, 2], atol=1e-6)


@pytest.mark.parametrize(
    ("loss", "target", "metric", "score"),
    [
        (F.mse_loss, lambda x: 3 * x, "r2", metrics.r2_score),
        (nn.BCEWithLogitsLoss(), lambda x: (x > 0).float(), "f1", metrics.f1_score),
    ],
)
def test_one_output_is_a_number_or_a_logit(loss, target, metric, score):
    *data, test = (TensorDataset(part.tensors[0], target(part.tensors[0][:, :1])) for part in (*DATA, TEST))
    run = simulate(lambda: nn.Linear(8, 1), data, {"evaluation.metrics": ["loss", metric]}, test=test, loss=loss)
    assert run.summary.metrics[metric] == pytest.approx(
        score(test.tensors[1], run.predict(test)["prediction"]), abs=1e-5
    )


@pytest.mark.parametrize("fit", [None, train])
@pytest.mark.parametrize(("options", "layer"), [({}, "head"), ({"personal_layers": ["batch_norm"]}, "norm")])
def test_personal_models_differ_in_their_personal_layer(fit, options, layer):
    changes = {"tiers.global.policy": {"name": "fedper", **options}, "evaluation.own_models": True}
    with pytest.warns(hcddl.HcddlWarning, match="leaves out the clients' personal models"):
        run = simulate(changes=changes | {"evaluation.metrics": ["loss", "accuracy"]}, fit=fit)
    first, second = (run.state_dict(client=name) for name in ("worker1", "worker2"))
    assert {name.split(".")[0] for name in first if not torch.equal(first[name], second[name])} == {layer}
    expected = outputs_of(run, client="worker2").argmax(1).tolist()
    assert run.predict(TEST, client="worker2")["prediction"].to_pylist() == expected
    with pytest.raises(hcddl.HcddlError, match="worker1, worker2, worker3"):
        run.state_dict(client="worker9")


def read_site(folder):
    seed = int((folder / "seed").read_text())
    return samples(64, seed), samples(30 + seed, 10 + seed), samples(20, 20 + seed)


@pytest.fixture
def sites(tmp_path):
    for seed, name in enumerate(["east", "north", "west"]):
        (tmp_path / "sites" / name).mkdir(parents=True)
        (tmp_path / "sites" / name / "seed").write_text(str(seed))
    return tmp_path / "sites"


def test_sites_train_and_score_on_their_own_data(sites):
    run = simulate(data=None, sites=read_site, changes={"sites": sites, "evaluation.baselines": True})
    assert run.summary.weight_digest == simulate().summary.weight_digest
    for site in run.sites.to_pylist():
        test = read_site(sites / site["name"])[1]
        assert site["accuracy"] == pytest.approx(
            metrics.accuracy_score(test.tensors[1], run.predict(test)["prediction"])
        )
        assert (
            site["test_samples"] == len(test) and site["pooled_accuracy"] > 0.5 and site["alone_loss"] != site["loss"]
        )
    assert run.sites.num_rows == 3 and {"val_loss", "auroc"} <= run.summary.metrics.keys()


@pytest.mark.slow
def test_sites_deploy_with_the_scores_of_the_simulation(sites, tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    (tmp_path / "site_task.py").write_text(
        "import torch, hcddl.torch\n"
        "def read(folder):\n"
        "    pairs = [(x, int(x[0] > 0)) for x in torch.randn(60, 4)]\n"
        "    return pairs[:30], pairs[30:]\n"
        "learner = hcddl.torch.learner(lambda: torch.nn.Linear(4, 2), sites=read, name='of_sites')\n"
    )
    monkeypatch.syspath_prepend(tmp_path)
    options = {"learner": __import__("site_task").learner, "set": {"sites": sites, "training.optimizer.lr": 2}}
    deployed, simulated = (
        hcddl.deploy(SCENARIO, local=True, out=tmp_path / "run", **options),
        hcddl.simulate(SCENARIO, **options),
    )
    assert deployed.summary.weight_digest == simulated.summary.weight_digest
    assert deployed.sites["auroc"] == simulated.sites["auroc"]


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"sites": None}, "names none"),
        ({"deploy.data": "local"}, "folders of all sites"),
        ({"training.privacy": {"max_grad_norm": 1, "noise_multiplier": 1}}, "cannot add noise"),
    ],
)
def test_what_sites_cannot_do_is_refused(sites, changes, message):
    with pytest.raises(hcddl.ScenarioError, match=message):
        simulate(lambda: nn.Linear(8, 3), None, {"sites": sites} | changes, sites=read_site)
