"""`device=` on a device type that is registered in Python, against the CPU. A process cannot unregister it again."""

import subprocess
import sys

import torch
from torch import nn
from torch.utils.data import DataLoader, TensorDataset

import hcddl.torch


def test_another_device_gives_the_results_of_the_cpu():
    done = subprocess.run([sys.executable, __file__], capture_output=True, text=True, timeout=600, check=False)
    assert (done.returncode, done.stdout.split()) == (0, list(CASES)), done.stderr


def network(norm=True):
    return nn.Sequential(nn.Linear(4, 5), nn.BatchNorm1d(5) if norm else nn.Identity(), nn.ReLU(), nn.Linear(5, 2))


def remembering(model, batch):
    client, outputs = hcddl.torch.client(), model(batch[0])
    shifted = outputs + client.state.get("last", 0) + client.payloads["centre"]
    client.state["last"] = client.payloads["centre"] = outputs.detach().mean(0)
    return nn.functional.cross_entropy(shifted, batch[1])


def fit(model, loader):
    optimizer, state = torch.optim.SGD(model.parameters(), 0.1, 0.9), hcddl.client_state()
    optimizer.load_state_dict(state or optimizer.state_dict())
    for inputs, targets in loader:
        optimizer.zero_grad()
        (loss := nn.functional.cross_entropy(model(inputs), targets)).backward()
        optimizer.step()
    state.update(optimizer.state_dict())
    return {"loss": loss.detach(), "last": loss.detach()}


x = torch.randn(48, 4, generator=torch.Generator().manual_seed(0))
data = TensorDataset(x, (x[:, 0] > 0).long())
CASES = {
    "metrics": (
        {"loss": nn.CrossEntropyLoss(torch.tensor([1.0, 2]))},
        {"set": {"evaluation.metrics": ["auroc", "loss"]}},
    ),
    "state": ({"loss": remembering, "payloads": {"centre": torch.zeros(2)}}, {}),
    "loop": ({"fit": fit, "data": [DataLoader(data, 16)] * 2}, {}),
    "rule": ({}, {"policy": "fedac(2)", "init_from": network().state_dict()}),
    "frozen": ({"module": lambda: nn.Sequential(nn.Linear(4, 4).requires_grad_(False), network())}, {}),
    "privacy": ({"module": lambda: network(False)}, {"set": {"training.privacy": {"noise": 1, "clip": 1}}}),
}


def results(device, given, options):
    learner = hcddl.torch.learner(**{"module": network, "data": data, **given}, test=data, device=device)
    scenario = {"topology": "flat(2)", "training": {"rounds": 3}}
    run = hcddl.simulate(scenario, learner=learner, check=True, threads=1, **options)
    return run.state_dict(), run.summary.metrics, run.predict(x[:3]).to_pydict()


if __name__ == "__main__":
    import second_device

    for name, case in CASES.items():
        expected = results(None, *case)
        second_device.operations.clear()
        torch.testing.assert_close(results("other", *case), expected, atol=1e-5, rtol=1e-4)
        assert {"addmm", "mm"} & set(second_device.operations)
        print(name)
