"""`hcddl.torch.learner` against a plain loop: overhead, speed-up on two cores, and memory per client (Linux).

Run it on an idle machine: python bench/python/torch_learner.py [SAMPLES]
"""

import resource
import subprocess
import sys
import time
from collections.abc import Callable

import torch
from torch import nn
from torch.utils.data import DataLoader, TensorDataset

import hcddl.torch

ROUNDS, COMMITS = 2, 30


def lenet() -> nn.Module:
    features = [nn.Conv2d(3, 6, 5), nn.ReLU(), nn.MaxPool2d(2), nn.Conv2d(6, 16, 5), nn.ReLU(), nn.MaxPool2d(2)]
    head = [nn.Linear(400, 120), nn.ReLU(), nn.Linear(120, 84), nn.ReLU(), nn.Linear(84, 10)]
    return nn.Sequential(*features, nn.Flatten(), *head)


def images(count: int) -> TensorDataset:
    return TensorDataset(torch.randn(count, 3, 32, 32), torch.randint(10, (count,)))


def plain(data: TensorDataset) -> None:
    model = lenet()
    optimizer = torch.optim.SGD(model.parameters(), lr=0.01, momentum=0.9)
    for _ in range(ROUNDS):
        for x, y in DataLoader(data, 32, shuffle=True):
            optimizer.zero_grad()
            torch.autograd.backward(nn.functional.cross_entropy(model(x), y))
            optimizer.step()


def simulate(module: nn.Module, data: object, clients: int, threads: int) -> None:
    training = {"rounds": ROUNDS, "optimizer": {"lr": 0.01, "momentum": 0.9}}
    learner = hcddl.torch.learner(module, data, test=images(32))
    hcddl.simulate(
        {"topology": f"flat({clients})", "training": training}, policy="fedavg", learner=learner, threads=threads
    )


def seconds(work: Callable[[], None]) -> float:
    start = time.perf_counter()
    work()
    return time.perf_counter() - start


def speed(samples: int) -> None:
    data = images(samples)
    works = [lambda: plain(data), lambda: simulate(lenet(), data, 8, 1), lambda: simulate(lenet(), data, 8, 2)]
    loop, one, two = map(min, zip(*([seconds(work) for work in works] for _ in range(3))))
    print(f"plain loop {loop:.2f} s; one thread {one / loop:.2f} of that; two threads {one / two:.2f} times as fast")


def plain_fedbuff(data: TensorDataset) -> None:
    """Equal devices answer in turn, so the event loop is a queue."""
    model, vector = lenet(), nn.utils.parameters_to_vector
    optimizer, server = torch.optim.SGD(model.parameters(), lr=0.01), vector(model.parameters()).detach()
    loaders = [DataLoader(part, 32, shuffle=True) for part in torch.utils.data.random_split(data, [1 / 20] * 20)]
    held, buffer = [(server, 0)] * 20, []
    for job in range(10 * COMMITS):
        start, version = held[job % 20]
        nn.utils.vector_to_parameters(start.clone(), model.parameters())
        for _, (x, y) in zip(range(5), loaders[job % 20], strict=False):
            optimizer.zero_grad()
            torch.autograd.backward(nn.functional.cross_entropy(model(x), y))
            optimizer.step()
        buffer.append((vector(model.parameters()).detach() - start) / (1 + job // 10 - version) ** 0.5)
        if len(buffer) == 10:
            server, buffer = server + torch.stack(buffer).mean(0), []
        held[job % 20] = server, (job + 1) // 10


def fedbuff() -> None:
    data, training = images(6400), {"rounds": COMMITS, "local": {"steps": 5}, "optimizer": {"lr": 0.01}}
    scenario, learner = (
        {"topology": "flat(20)", "training": training},
        hcddl.torch.learner(lenet, data, test=images(32)),
    )

    def ours(threads: int) -> None:
        hcddl.simulate(scenario, policy="fedbuff(10)", learner=learner, threads=threads)

    works = [lambda: plain_fedbuff(data), lambda: ours(1), lambda: ours(2)]
    loop, one, two = map(min, zip(*([seconds(work) for work in works] for _ in range(2)), strict=True))
    print(f"FedBuff: plain loop {loop:.2f} s; one thread {one / loop:.2f} of that, two threads {two / loop:.2f}")


def memory(clients: int) -> None:
    module = nn.Sequential(nn.Flatten(), nn.Linear(3072, 2048).requires_grad_(False), nn.Linear(2048, 10))
    simulate(module, lambda client: images(16), clients, 1)
    peak = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024
    print(f"{clients} clients, 24 MiB frozen, 0.08 MiB trained: peak {peak:.0f} MiB")


if __name__ == "__main__":
    torch.set_num_threads(1)
    if sys.argv[1:2] == ["--memory"]:
        memory(int(sys.argv[2]))
    else:
        for count in ("10", "200"):
            subprocess.run([sys.executable, __file__, "--memory", count], check=True)
        speed(int(sys.argv[1]) if sys.argv[1:] else 8192)
        fedbuff()
