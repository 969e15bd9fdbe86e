"""Shortened runs of HiPS and FedML, beside a PyTorch loop with the same initial weights and batches.

`hips` needs the binary version of cifar10 in HCDDL_DATA, and `fedml` LEAF's files in femnist/train and femnist/test.
"""

import copy
import json
import tempfile
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import torch
from networks import from_run
from runs import accuracies, cifar10, data, imported, parser
from torch.nn import functional

Samples = tuple[torch.Tensor, torch.Tensor]


@dataclass
class Case:
    network: str
    scenario: dict[str, Any]
    shards: list[Samples]
    test: Samples
    optimizer: Callable[[Any], torch.optim.Optimizer]


def hips(program: str, folder: Path) -> Case:
    """Two parties of two workers. Their shards are equal, so the mean of means is the mean of all.

    At a learning rate of 0.05, this network without batch norm is so unstable that PyTorch misses its own accuracy by over 0.02.
    """
    calls = [f"python main.py -m sync -n resnet18-v1 -l 0.01 -b 32 -le 1 -e 3 -ds {rank}" for rank in range(4)]
    scenario = imported(program, "\n".join(calls), folder)
    scenario["data"], scenario["training"]["rounds"] = {"name": "cifar10", "limit_train": 8192, "limit_test": 4000}, 12
    (x, y), (x_test, y_test) = (map(torch.from_numpy, cifar10(part)) for part in ("data", "test"))
    shards = list(zip((x[:8192] / 255).chunk(4), y[:8192].chunk(4), strict=True))
    test = x_test[:4000] / 255, y_test[:4000]
    return Case("resnet18-v1", scenario, shards, test, lambda weights: torch.optim.SGD(weights, 0.01))


def writers(part: str) -> Iterator[Samples]:
    for file in sorted(data(f"femnist/{part}").glob("*.json")):
        for own in json.loads(file.read_bytes())["user_data"].values():
            yield torch.tensor(own["x"]).view(-1, 1, 28, 28), torch.tensor(own["y"])


def fedml(program: str, folder: Path) -> Case:
    """Ten writers train, and all test. The loss leaves its first plateau only after hundreds of steps per writer."""
    command = "python main_fedavg.py --dataset femnist --model cnn --client_optimizer sgd --lr 0.03"
    scenario = imported(program, f"{command} --comm_round 160 --frequency_of_the_test 40", folder)
    shards, (x, y) = list(writers("train"))[:10], map(torch.cat, zip(*writers("test"), strict=True))
    scenario["topology"] = f"flat({len(shards)})"
    scenario["data"] = {"name": "femnist", "limit_train": sum(len(labels) for _, labels in shards)}
    return Case("cnn", scenario, shards, (x, y), lambda weights: torch.optim.SGD(weights, 0.03))


def fedavg(case: Case, model: torch.nn.Module) -> Iterator[float]:
    batch, total = case.scenario["training"]["batch"], sum(len(y) for _, y in case.shards)
    for number in range(1, case.scenario["training"]["rounds"] + 1):
        mean = {name: torch.zeros_like(value) for name, value in model.state_dict().items()}
        for x, y in case.shards:
            local = copy.deepcopy(model)
            optimizer = case.optimizer(local.parameters())
            for inputs, labels in zip(torch.split(x, batch), torch.split(y, batch), strict=True):
                optimizer.zero_grad()
                torch.autograd.backward(functional.cross_entropy(local(inputs), labels))
                optimizer.step()
            for name, value in local.state_dict().items():
                mean[name] += value * (len(y) / total)
        model.load_state_dict(mean)
        if number % case.scenario["evaluation"]["every"] == 0:
            guesses = torch.cat([model(inputs).argmax(1) for inputs in torch.split(case.test[0], 100)])
            yield float((guesses == case.test[1]).double().mean())


def nudge(model: torch.nn.Module) -> torch.nn.Module:
    for weight in model.state_dict().values():
        weight.copy_(torch.nextafter(weight, 2 * weight))
    return model


def distance(a: torch.nn.Module, b: torch.nn.Module) -> float:
    pairs = zip(a.state_dict().values(), b.state_dict().values(), strict=True)
    return float(torch.cat([(x - y).flatten() for x, y in pairs]).double().norm())


def compare(program: str, case: Case, folder: Path) -> None:
    still = {"rounds": 1, "batch": 1, "local": {"steps": 1}, "optimizer": "sgd(1e-30)"}
    accuracies(program, case.scenario | {"training": still}, folder / "start")
    started = time.perf_counter()
    ours = accuracies(program, case.scenario, folder / "run")[1:]
    print(f"{len(case.shards)} clients, {time.perf_counter() - started:.0f} s: {ours}", flush=True)
    start, model, nudged = (from_run(case.network, folder / "start") for _ in range(3))
    theirs = list(fedavg(case, model))
    print(f"PyTorch: {theirs}", flush=True)
    # Training amplifies rounding errors, so PyTorch's distance from itself is the least that can be expected.
    print(f"PyTorch from weights that differ in their last bit: {list(fedavg(case, nudge(nudged)))}")
    moved = distance(model, start)
    for name, other in {"hcddl": from_run(case.network, folder / "run"), "PyTorch itself": nudged}.items():
        print(f"{name}: the final weights differ by {distance(model, other) / moved:.1e} of their change in training")
    assert all(abs(a - b) < 0.02 for a, b in zip(ours, theirs, strict=True))


if __name__ == "__main__":
    systems, options = {"hips": hips, "fedml": fedml}, parser(__doc__)
    options.add_argument("system", choices=systems)
    given = options.parse_args()
    torch.set_num_threads(1)
    with tempfile.TemporaryDirectory() as scratch:
        compare(given.program, systems[given.system](given.program, Path(scratch)), Path(scratch))
