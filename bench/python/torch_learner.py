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

ROUNDS = 2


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
