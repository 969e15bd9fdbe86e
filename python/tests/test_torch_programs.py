"""Small PyTorch programs, drawn at random as people write them, against a plain loop and scikit-learn."""

import copy
import random
import warnings

import pytest
import torch
import torch.nn.functional as F
from sklearn import metrics
from torch import nn
from torch.utils.data import DataLoader, TensorDataset, WeightedRandomSampler

import hcddl.torch

ROUNDS = 3
SIZES = (40, 27, 6)


def focal(outputs, targets):
    each = F.cross_entropy(outputs, targets, reduction="none")
    return ((1 - (-each).exp()) ** 2 * each).mean()


def bce(outputs, targets):
    return F.binary_cross_entropy_with_logits(outputs.view(-1), targets.view(-1).float())


def column(y):
    return y.float()[:, None]


def same(y):
    return y


# By task: the last layer, how the labels are stored, and the loss.
FORMS = {
    "multiclass": [
        (nn.Identity(), same, nn.CrossEntropyLoss()),
        (nn.Identity(), same, nn.CrossEntropyLoss(reduction="sum")),
        (nn.Identity(), same, focal),
        (nn.Identity(), same, lambda o, y: F.cross_entropy(o, y, torch.tensor([1.0, 2, 3]), label_smoothing=0.1)),
        (nn.Identity(), column, lambda o, y: F.cross_entropy(o, y.squeeze(1).long())),
        (nn.Identity(), lambda y: y.to(torch.uint8), lambda o, y: F.cross_entropy(o, y.long())),
        (nn.Identity(), lambda y: F.one_hot(y, 3).float(), F.cross_entropy),
        (nn.Identity(), lambda y: y + 1, lambda o, y: F.cross_entropy(o, y - 1)),
        (nn.Identity(), same, nn.MultiMarginLoss()),
        (nn.LogSoftmax(1), same, F.nll_loss),
        (nn.Softmax(1), same, lambda o, y: -o.gather(1, y[:, None]).log().mean()),
    ],
    "binary": [
        (nn.Identity(), same, bce),
        (nn.Identity(), column, nn.BCEWithLogitsLoss(pos_weight=torch.tensor([2.0]))),
        (nn.Flatten(0), lambda y: y.bool(), bce),
        (nn.Flatten(0), lambda y: 2.0 * y - 1, lambda o, y: (1 - o * y).relu().mean()),
        (nn.Sigmoid(), column, nn.BCELoss()),
        (nn.Sigmoid(), same, lambda o, y: F.binary_cross_entropy(o[:, 0], y.float())),
    ],
    "regression": [
        (nn.Identity(), column, nn.MSELoss()),
        (nn.Identity(), same, lambda o, y: F.mse_loss(o.squeeze(1), y.float())),
        (nn.Flatten(0), lambda y: y.double(), lambda o, y: (o - y).abs().mean()),
        (nn.Identity(), column, lambda o, y: F.huber_loss(o, y).sqrt()),
    ],
}
ALL_FORMS = [(task, *form) for task in FORMS for form in FORMS[task]]


class Program:
    def __init__(self, seed):
        draw = random.Random(seed)
        self.task, last, store, self.loss = ALL_FORMS[seed % len(ALL_FORMS)]
        torch.manual_seed(seed)
        x = torch.randn(sum(SIZES) + 65, 5)
        y = {"multiclass": x[:, :3].argmax(1), "binary": x.sum(1) > 0, "regression": x.sum(1)}[self.task].long()
        *self.parts, self.test = map(TensorDataset, x.split([*SIZES, 65]), store(y).split([*SIZES, 65]))
        self.truth = y[-65:]
        self.model = nn.Sequential(
            nn.Linear(5, 8), nn.Tanh(), nn.Linear(8, 3 if self.task == "multiclass" else 1), last
        )
        self.batching = {"batch_size": draw.choice([4, 8, 13]), "drop_last": draw.random() < 0.4}
        self.order = draw.choice(["fixed", "shuffled", "weighted"])
        self.loop = draw.choice(["epochs", "fresh iterators", "one iterator"]), draw.randint(1, 3)
        self.optimizer = draw.choice([torch.optim.SGD, torch.optim.RMSprop])
        self.schedule = draw.choice([None, "cosine", "by job"])
        self.keeps_state_outside = draw.random() < 0.5

    def loaders(self):
        for client, part in enumerate(self.parts):
            generator = torch.Generator().manual_seed(client)
            if self.order == "weighted":
                sampler = WeightedRandomSampler(range(1, len(part) + 1), len(part), generator=generator)
                yield DataLoader(part, sampler=sampler, **self.batching)
            else:
                yield DataLoader(part, shuffle=self.order == "shuffled", generator=generator, **self.batching)

    def batches(self, loader):
        kind, count = self.loop
        if kind == "epochs" or not len(loader):
            return [batch for _ in range(count) for batch in loader]
        if kind == "fresh iterators":
            return [next(iter(loader)) for _ in range(3 * count)]
        iterator = iter(loader)
        return [next(iterator) for _ in range(min(count, len(loader.dataset) // loader.batch_size) or 1)]

    def train(self, model, loader, state):
        state["jobs"] = state.get("jobs", 0) + 1
        optimizer = self.optimizer(model.parameters(), 0.01 / (state["jobs"] if self.schedule == "by job" else 1))
        scheduler = torch.optim.lr_scheduler.CosineAnnealingLR(optimizer, 3 * len(loader) + 1)
        for inputs, targets in (batches := self.batches(loader)):
            optimizer.zero_grad()
            self.loss(model(inputs), targets).backward()
            optimizer.step()
            if self.schedule == "cosine":
                scheduler.step()
        return len(batches)

    def in_a_plain_loop(self):
        model, loaders, states, steps = copy.deepcopy(self.model), list(self.loaders()), [{} for _ in SIZES], 0
        for _ in range(ROUNDS):
            copies = [copy.deepcopy(model) for _ in SIZES]
            steps += sum(max(1, self.train(*each)) for each in zip(copies, loaders, states, strict=True))
            for mean, *own in zip(model.parameters(), *(one.parameters() for one in copies), strict=True):
                mean.data = sum(size * one.data for size, one in zip(SIZES, own, strict=True)) / sum(SIZES)
        return model.requires_grad_(False), steps

    def scores(self, model):
        is_summed = getattr(self.loss, "reduction", "") == "sum"
        loss = sum(self.loss(model(x), y).item() * (1 if is_summed else len(x)) for x, y in DataLoader(self.test, 16))
        outputs = model(self.test.tensors[0]).squeeze()
        if self.task == "regression":
            scores = {"r2": metrics.r2_score(self.truth, outputs)}
        elif self.task == "binary":
            chosen = outputs > (0.5 if isinstance(model[-1], nn.Sigmoid) else 0)
            scores = {
                "accuracy": metrics.accuracy_score(self.truth, chosen),
                "auroc": metrics.roc_auc_score(self.truth, outputs),
            }
        else:
            chosen = outputs.argmax(1)
            scores = {
                "accuracy": metrics.accuracy_score(self.truth, chosen),
                "f1": metrics.f1_score(self.truth, chosen, average="macro"),
            }
        return scores | {"loss": loss / len(self.test)}

    def simulated(self, names):
        states = [{} for _ in SIZES]

        def fit(model, loader):
            client = hcddl.torch.client()
            self.train(model, loader, states[client.id] if self.keeps_state_outside else client.state)

        test = DataLoader(self.test, 16)
        learner = hcddl.torch.learner(self.model, list(self.loaders()), test=test, loss=self.loss, fit=fit)
        scenario = {"topology": "flat(3)", "training": {"rounds": ROUNDS}, "evaluation": {"metrics": names}}
        return hcddl.simulate(scenario, learner=learner, policy="fedavg", threads=2, check=True)


@pytest.mark.parametrize(
    "seeds", [range(21), pytest.param(range(21, 210), marks=pytest.mark.slow)], ids=["few", "many"]
)
def test_programs_give_the_results_of_a_plain_loop(seeds):
    refused = []
    for seed in seeds:
        program = Program(seed)
        model, steps = program.in_a_plain_loop()
        expected = program.scores(model)
        with warnings.catch_warnings(record=True) as said:
            warnings.simplefilter("always")
            try:
                run = program.simulated(list(expected))
            except hcddl.ScenarioError as error:
                refused.append((seed, str(error)))
                continue
        torch.testing.assert_close(run.state_dict(), model.state_dict(), atol=2e-4, rtol=0, msg=f"weights of {seed}")
        for name, value in expected.items():
            # AUROC comes from a histogram.
            assert run.summary.metrics[name] == pytest.approx(value, abs=0.01 if name == "auroc" else 2e-4), (
                seed,
                name,
            )
        assert run.summary.gradient_steps == steps, seed
        assert any("`states`" in str(one.message) for one in said) == program.keeps_state_outside, seed
    print(f"{len(refused)} of {len(seeds)} refused", refused[:1])
    assert len(refused) <= len(seeds) / 10, refused


def autoencoder(seed):
    """A module with two outputs, its loss in some form, and each client's data in a file with a relative path."""
    draw = random.Random(seed)
    reduce, takes_batch = (torch.mean, torch.sum)[seed % 2], seed // 2 % 2
    torch.manual_seed(seed)

    class Coder(nn.Sequential):
        def forward(self, x):
            return self[1](code := self[0](x).tanh()), code

    def of_outputs(outputs, targets):
        return reduce((outputs[0] - targets).square().sum(1) + 0.1 * outputs[1].abs().sum(1))

    def read(client):
        return TensorDataset(*[torch.load(f"part{client}.pt")] * 2)

    for client in range(3):
        torch.save(torch.randn(draw.randint(5, 30), 4), f"part{client}.pt")
    model, batch = Coder(nn.Linear(4, 2), nn.Linear(2, 4)), draw.choice([4, 7, 32])
    loss = (lambda model, batch: of_outputs(model(batch[0]), batch[1])) if takes_batch else of_outputs
    learner = hcddl.torch.learner(copy.deepcopy(model), read, test=read(2), loss=loss)
    for _ in range(ROUNDS):
        copies, sizes = [copy.deepcopy(model) for _ in range(2)], [len(read(client)) for client in range(2)]
        for client, own in enumerate(copies):
            for x, _ in DataLoader(read(client), batch):
                own.zero_grad()
                of_outputs(own(x), x).backward()
                torch.optim.SGD(own.parameters(), 0.005).step()
        for mean, a, b in zip(model.parameters(), *(one.parameters() for one in copies), strict=True):
            mean.data = (sizes[0] * a.data + sizes[1] * b.data) / sum(sizes)
    per_sample = sum(of_outputs(model(x), x).item() for x, _ in DataLoader(read(2))) / len(read(2))
    return learner, {"batch_size": batch, "shuffle": False, "optimizer": "sgd(0.005)"}, model.state_dict(), per_sample


@pytest.mark.parametrize("seeds", [range(4), pytest.param(range(4, 40), marks=pytest.mark.slow)], ids=["few", "many"])
def test_losses_of_any_form_are_per_sample_also_when_deployed(seeds, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for seed in seeds:
        learner, training, weights, loss = autoencoder(seed)
        scenario = {
            "topology": "flat(2)",
            "training": training | {"rounds": ROUNDS},
            "deploy": {"start_timeout": "5min"},
        }
        runs = [hcddl.simulate(scenario, learner=learner, policy="fedavg")]
        if seed % 9 == 3:
            runs.append(hcddl.deploy(scenario, learner=learner, policy="fedavg", local=True, out=str(seed)))
        for run in runs:
            torch.testing.assert_close(run.state_dict(), weights, atol=1e-5, rtol=0)
            assert run.loss == pytest.approx(loss, rel=1e-4), seed
