"""`hcddl.torch.learner`, with plain PyTorch as the oracle."""

import copy
import os
import random

import numpy as np
import pytest
import torch
from torch import nn
from torch.nn import functional as F
from torch.utils.data import DataLoader, TensorDataset

import hcddl
import hcddl.torch

pytestmark = pytest.mark.filterwarnings("error::hcddl.HcddlWarning", "ignore:the final accuracy")

torch.manual_seed(0)
PAIRS = TensorDataset(torch.randn(22, 4), torch.arange(22) % 3)
IMAGES = TensorDataset(torch.randn(22, 2, 6, 6), torch.randint(-1, 3, (22, 6, 6)))
TOKENS = [{"ids": ids, "source": "text"} for ids in torch.randint(11, (22, 6))]
SGD = {"lr": 0.05, "momentum": 0.9, "weight_decay": 0.01}


def simulate(learner, clients=1, changes=None, **options):
    scenario = {"topology": f"flat({clients})", "training": {"rounds": 3, "batch_size": 8}}
    return hcddl.simulate(scenario, learner=learner, set=changes, **{"policy": "fedavg", "threads": 1, **options})


def mlp():
    return nn.Sequential(nn.Linear(4, 8).requires_grad_(False), nn.Tanh(), nn.Linear(8, 3))


def segmenter():
    return nn.Sequential(nn.Conv2d(2, 4, 2, 2), nn.BatchNorm2d(4, momentum=None), nn.ConvTranspose2d(4, 3, 2, 2))


class Decoder(nn.Module):
    def __init__(self):
        super().__init__()
        self.embed, self.head = nn.Embedding(11, 8), nn.Linear(8, 11, bias=False)
        self.block = nn.TransformerEncoderLayer(8, 2, 16, dropout=0.0, batch_first=True)
        self.head.weight = self.embed.weight
        self.register_buffer("mask", nn.Transformer.generate_square_subsequent_mask(5))

    def forward(self, ids):
        return self.head(self.block(self.embed(ids), self.mask))


def next_token(model, batch):
    return F.cross_entropy(model(batch["ids"][:, :-1]).transpose(1, 2), batch["ids"][:, 1:])


@pytest.mark.parametrize("own_loop", [False, True])
@pytest.mark.parametrize(
    ("make", "data", "loss", "local"),
    [
        (mlp, PAIRS, nn.CrossEntropyLoss(torch.tensor([5.0, 1, 2]), label_smoothing=0.2), {"0.weight", "0.bias"}),
        (segmenter, IMAGES, nn.CrossEntropyLoss(ignore_index=-1), set()),
        (Decoder, TOKENS, next_token, {"mask", "head.weight"}),
    ],
)
def test_one_client_equals_a_plain_loop(make, data, loss, local, own_loop):
    def epoch(model, batches, optimizer):
        for batch in batches:
            optimizer.zero_grad()
            (loss(model(batch[0]), batch[1]) if isinstance(loss, nn.Module) else loss(model, batch)).backward()
            optimizer.step()

    def fit(model, batches):
        optimizer, state = torch.optim.SGD(model.parameters(), **SGD), hcddl.client_state()
        optimizer.load_state_dict(state or optimizer.state_dict())
        epoch(model, batches, optimizer)
        state.update(optimizer.state_dict())

    torch.manual_seed(1)
    module = make()
    plain = copy.deepcopy(module)
    learner = hcddl.torch.learner(module, [data], test=data, loss=loss, fit=fit if own_loop else None)
    changes = {} if own_loop else {"training.optimizer": {**SGD, "persistent": True}}
    run = simulate(learner, changes={"training.shuffle": False, **changes})
    torch.testing.assert_close(module.state_dict(), plain.state_dict(), rtol=0, atol=0)

    optimizer = torch.optim.SGD(plain.parameters(), **SGD)
    for _ in range(3):
        epoch(plain, DataLoader(data, 8), optimizer)
    torch.testing.assert_close(run.state_dict(), plain.state_dict(), rtol=0, atol=2e-6)
    make().load_state_dict(run.state_dict(), strict=True)
    assert set(plain.state_dict()) - set(run.weights) == local


class Augmented:
    def __init__(self):
        self.reads = []

    def __len__(self):
        return len(PAIRS)

    def __getitem__(self, index):
        noise = random.random() + np.random.rand() + torch.rand(()).item()
        self.reads.append((index, noise))
        return PAIRS[index][0] + noise, PAIRS[index][1]


def test_samples_are_read_lazily_and_drawn_anew_each_epoch():
    data = Augmented()
    simulate(hcddl.torch.learner(mlp, data, test=PAIRS))
    epochs = np.split([index for index, _ in data.reads], [22, 44])
    assert all(sorted(epoch) == list(range(22)) for epoch in epochs)
    assert list(epochs[0][:8]) != list(epochs[1][:8])
    assert len({noise for _, noise in data.reads}) == 3 * 22


def test_results_do_not_depend_on_worker_processes(tmp_path):
    def loss(model, batch):
        (tmp_path / str(os.getpid())).touch()
        return F.cross_entropy(model(F.dropout(batch[0])), batch[1])

    learner = hcddl.torch.learner(mlp, lambda client: Augmented(), test=Augmented(), loss=loss)
    before = torch.get_rng_state(), random.getstate()
    one, three, other = (simulate(learner, 10, threads=n, seed=seed) for n, seed in [(1, 1), (3, 1), (1, 2)])
    assert one.summary.weight_digest == three.summary.weight_digest != other.summary.weight_digest
    assert one.loss == three.loss
    assert len(list(tmp_path.iterdir())) > 1
    assert torch.equal(before[0], torch.get_rng_state()) and before[1] == random.getstate()


@pytest.mark.parametrize("labels", [None, "y"])
def test_the_scenario_partitions_one_dataset(labels):
    seen = {}

    def loss(model, batch):
        x, y = batch.values() if labels else batch
        seen.setdefault(hcddl.torch.client().id, set()).update(y.tolist())
        return F.cross_entropy(model(x), y)

    data = [{"x": x, "y": y} for x, y in PAIRS] if labels else PAIRS
    learner = hcddl.torch.learner(mlp, data, loss=loss, labels=labels)
    with pytest.warns(hcddl.HcddlWarning, match="keeps state in `seen`"):
        run = simulate(learner, 3, {"partition": {"name": "by_class", "test_share": 0.25}})
    assert seen.pop(None) == {0, 1, 2} and sorted(map(sorted, seen.values())) == [[0], [1], [2]]
    assert run.accuracy is None


def test_metrics_are_those_of_the_final_model():
    def evaluate(model, batches):
        return {"loss": 1, "median": torch.cat([model(x) for x, _ in batches]).median()}

    means = simulate(hcddl.torch.learner(mlp, PAIRS, test=PAIRS, metrics=lambda m, b: {"logit": m(b[0]).mean()}), 2)
    whole = simulate(hcddl.torch.learner(mlp, PAIRS, test=[PAIRS, PAIRS], evaluate=evaluate), 2)
    model, (x, y) = mlp(), PAIRS.tensors
    model.load_state_dict(means.state_dict())
    found = [means.loss, means.accuracy, means.metrics["logit"][-1].as_py(), whole.summary.metrics["median"]]
    out = model(x).detach()
    expected = [F.cross_entropy(out, y), (out.argmax(1) == y).float().mean(), out.mean(), out.median()]
    np.testing.assert_allclose(found, expected, atol=1e-5)


def test_payloads_are_averaged_and_charged():
    def loss(model, batch):
        client = hcddl.torch.client()
        if model.training:
            client.payloads["prototypes"] += client.id
        return model(batch[0]).square().mean()

    data = [TensorDataset(*PAIRS[:2]), TensorDataset(*PAIRS[:6])]
    small, large = (
        simulate(hcddl.torch.learner(mlp, data, test=PAIRS, loss=loss, payloads={"prototypes": torch.zeros(size)}), 2)
        for size in (1, 101)
    )
    np.testing.assert_allclose(large.weights["payload:prototypes"], 3 * 0.75)
    assert large.summary.bytes_up - small.summary.bytes_up == 6 * 400
    mlp().load_state_dict(large.state_dict())


def test_a_run_from_a_state_dict_resumes_unless_its_base_has_changed(tmp_path):
    start, module = mlp().state_dict(), mlp()
    learner = hcddl.torch.learner(module, PAIRS, test=PAIRS)
    whole = simulate(learner, 2, {"training.init_from": start})
    assert torch.equal(whole.state_dict()["0.weight"], start["0.weight"])
    simulate(learner, 2, init_from=start, out=tmp_path / "a", on_round=lambda row: row["version"] == 1)
    hcddl.command("sim", "--resume", tmp_path / "a")
    torch.testing.assert_close(hcddl.load(tmp_path / "a").state_dict(), whole.state_dict(), rtol=0, atol=0)

    simulate(learner, 2, out=tmp_path / "b", on_round=lambda row: row["version"] == 1)
    module.load_state_dict(start)
    assert simulate(learner, 2).summary.weight_digest == whole.summary.weight_digest
    with pytest.raises(hcddl.HcddlError, match="changed"):
        hcddl.command("sim", "--resume", tmp_path / "b")
    with pytest.warns(hcddl.HcddlWarning, match="not loaded: 2.bias"):
        simulate(learner, init_from={"2.weight": start["2.weight"]})


@pytest.mark.parametrize("changes", [{"training.optimizer": "adam"}, {"partition": "dirichlet(1)"}])
def test_settings_without_effect_are_warnings(changes):
    with pytest.warns(hcddl.HcddlWarning, match=next(iter(changes))):
        simulate(hcddl.torch.learner(mlp, [PAIRS], test=PAIRS, fit=lambda model, batches: None), 1, changes)


def test_a_loss_may_differentiate_and_grow_a_cache():
    def loss(model, x):
        if model.cached < len(x):
            model.cached, model.positions = len(x), torch.arange(len(x))
        out = model(x.requires_grad_()).sum(1) * model.positions[: len(x)]
        return torch.autograd.grad(out.mean(), x, create_graph=True)[0].square().sum()

    module, rows = mlp(), PAIRS.tensors[0].tolist()
    module.cached = 2
    module.register_buffer("positions", torch.arange(2), persistent=False)
    run = simulate(hcddl.torch.learner(module, rows, test=rows, loss=loss, collate_fn=torch.tensor, reduction="mean"))
    assert run.loss < run.metrics["loss"][0].as_py() and "positions" not in run.weights


def test_device_and_autocast_are_passed_through():
    def loss(model, batch):
        out = model(batch[0])
        assert out.dtype == torch.bfloat16
        return F.cross_entropy(out, batch[1])

    run = simulate(hcddl.torch.learner(mlp, PAIRS, test=PAIRS, loss=loss, device="cpu", autocast=torch.bfloat16))
    assert run.loss == pytest.approx(simulate(hcddl.torch.learner(mlp, PAIRS, test=PAIRS)).loss, abs=0.02)


def test_a_buffer_that_changes_late_must_be_named():
    def loss(model, batch):
        if hcddl.torch.client().version == 2:
            model.late += 1
        return model(batch[0]).mean()

    module = mlp()
    module.register_buffer("late", torch.tensor(0))
    run = simulate(hcddl.torch.learner(module, PAIRS, test=PAIRS, loss=loss, buffers=["late"]))
    assert run.state_dict()["late"] == 3
    with pytest.raises(ValueError, match=r"buffers=\['late'\]"):
        simulate(hcddl.torch.learner(module, PAIRS, test=PAIRS, loss=loss))


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"data": DataLoader(PAIRS, sampler=[1, 2])}, "one loader for each client"),
        ({"data": [PAIRS] * 3}, "3 datasets, but the topology has 2"),
        ({"data": lambda client: []}, "client 0 has no training samples"),
        ({"data": TOKENS}, "pass `loss="),
        ({"loss": nn.CrossEntropyLoss(reduction="none")}, "one value"),
        ({"metrics": lambda model, batch: 1.0}, "dictionary of single numbers"),
        ({"metrics": lambda model, batch: {"bytes": 1}}, "another name"),
        ({"module": nn.LazyLinear(3)}, "no shape yet"),
        ({"flops": "fast"}, "measure"),
    ],
)
def test_mistakes_name_the_remedy(arguments, message):
    with pytest.raises((TypeError, ValueError), match=message):
        simulate(hcddl.torch.learner(**{"module": mlp, "data": PAIRS, "test": PAIRS, **arguments}), 2)
