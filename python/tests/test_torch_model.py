"""`hcddl.torch.model` does what the module and its loss say."""

import copy
import random

import numpy as np
import pytest
import torch
from torch import nn

import hcddl
import hcddl.torch

torch.manual_seed(0)
X, Y = torch.randn(24, 2, 3, 3), torch.arange(24) % 3
SGD = {"lr": 0.02, "momentum": 0.9, "weight_decay": 0.1}


class Net(nn.Module):
    def __init__(self, noise=torch.tanh, frozen=False):
        super().__init__()
        self.conv, self.norm, self.head = nn.Conv2d(2, 32, 3), nn.BatchNorm1d(3), nn.Linear(32, 3)
        self.noise = noise
        self.conv.requires_grad_(not frozen)
        self.register_buffer("floor", torch.tensor(-torch.inf))

    def forward(self, x):
        return self.norm(self.head(self.noise(self.conv(x)).flatten(1))).maximum(self.floor)


def simulate(make, loss="cross_entropy", clients=1, **options):
    training = {"rounds": 1, "batch_size": 24, "local": {"steps": 5}, "optimizer": SGD}
    model = hcddl.torch.model(make, name="under_test", loss=loss, flops=1e7)
    scenario = {"topology": f"flat({clients})", "training": training}
    return hcddl.simulate(scenario, policy="fedavg", model=model, dataset=((X, Y), (X, Y)), **options)


@pytest.mark.parametrize(
    "options",
    [{}, {"weight": torch.tensor([9.0, 1, 2])}, {"label_smoothing": 0.3}, {"ignore_index": 1}, {"reduction": "sum"}],
)
def test_loss_options_and_frozen_weights_match_a_plain_loop(options):
    torch.manual_seed(1)
    plain, loss = Net(frozen=True), nn.CrossEntropyLoss(**options)
    run = simulate(lambda: Net(frozen=True), loss, init_from=plain.state_dict())
    optimizer = torch.optim.SGD(plain.parameters(), **SGD)
    for _ in range(5):
        optimizer.zero_grad()
        loss(plain(X), Y).backward()
        optimizer.step()
    plain.norm.num_batches_tracked.zero_()
    torch.testing.assert_close(run.state_dict(), plain.state_dict())
    np.testing.assert_array_equal(run.weights["module1.conv.weight"], plain.conv.weight)
    Net().load_state_dict(run.state_dict(), strict=True)


def test_frozen_weights_are_not_sent():
    saved = simulate(Net).summary.bytes_up - simulate(lambda: Net(frozen=True)).summary.bytes_up
    assert saved == sum(4 * param.numel() for param in Net().conv.parameters())


@pytest.mark.parametrize(
    "noise", [nn.Dropout2d(), nn.functional.dropout, lambda x: x * random.random() * np.random.rand()]
)
def test_a_shared_random_module_repeats_on_any_number_of_threads(noise):
    module = Net(noise)
    before = copy.deepcopy(module.state_dict())
    runs = [simulate(lambda: module, clients=4, threads=threads) for threads in (1, 1, 3)]
    assert len({(run.summary.weight_digest, run.loss) for run in runs}) == 1
    torch.testing.assert_close(module.state_dict(), before, rtol=0, atol=0)


def test_class_weights_that_would_cancel_under_dp_sgd_are_refused():
    module, private = nn.Sequential(nn.Flatten(), nn.Linear(18, 3)), {"training.privacy.noise_multiplier": 1}
    with pytest.raises(hcddl.ScenarioError, match="per-sample privacy"):
        simulate(lambda: module, nn.CrossEntropyLoss(torch.tensor([9.0, 1, 2])), set=private)
