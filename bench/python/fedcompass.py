"""Compares the steps that `fedcompass` assigns with those of APPFL's scheduler, which runs here on a virtual clock.

Needs `pip install appfl`. It fails if any job differs.
"""

import heapq
import importlib
import itertools
import random
import sys
import threading
from concurrent.futures import Future
from types import SimpleNamespace
from typing import Any
from unittest.mock import Mock, patch

import hcddl

LEAST, MOST, JOBS = 4, 20, 25


def of_appfl(step_s: list[float]) -> list[list[int]]:
    module = importlib.import_module("appfl.algorithm.scheduler.compass_scheduler")
    now, order = 0.0, itertools.count()
    queue: list[Any] = []
    steps: list[list[int]] = [[] for _ in step_s]

    def timer(after: float, function: Any, args: Any, kwargs: Any = None) -> Mock:
        heapq.heappush(queue, (now + after, next(order), function, args))
        return Mock()

    def begin(client: int, count: int) -> None:
        steps[client].append(count)
        timer(count * step_s[client], arrive, [client])

    def arrive(client: int) -> None:
        answer = scheduler.schedule(client, {})
        if isinstance(answer, Future):
            answer.add_done_callback(lambda done: begin(client, done.result()[1]["local_steps"]))
        else:
            begin(client, answer[1]["local_steps"])

    clock, threads = SimpleNamespace(time=lambda: now), SimpleNamespace(Timer=timer, Lock=threading.Lock)
    options = {"min_local_steps": LEAST, "max_local_steps": MOST, "latest_time_factor": 1.2, "speed_momentum": 0.9}
    with patch.multiple(module, time=clock, threading=threads):
        scheduler = module.CompassScheduler(SimpleNamespace(**options, optimize_memory=False), Mock(), Mock())
        for client in range(len(step_s)):
            begin(client, MOST)
        while min(map(len, steps)) < JOBS:
            now, _, function, arguments = heapq.heappop(queue)
            function(*arguments)
    return [own[:JOBS] for own in steps]


def of_hcddl(step_s: list[float]) -> list[list[int]]:
    steps = [[MOST] for _ in step_s]

    @hcddl.policy
    class Logged(hcddl.algorithms.FedCompass):
        def assign(self, child: int, now: float) -> int:
            steps[child - 1].append(super().assign(child, now))
            return steps[child - 1][-1]

    scenario = {
        "topology": f"flat({len(step_s)})",
        "model": "softmax",
        "training": {"rounds": 40 * JOBS},
        "devices": {"default": "instant", "nodes": {f"worker{i + 1}": f"fixed({s}s)" for i, s in enumerate(step_s)}},
        "network": {"contention": "none", "lan": {"profile": "ideal"}},
    }
    hcddl.simulate(scenario, policy=f"logged({LEAST}, {MOST})", timing_only=True)
    return [own[:JOBS] for own in steps]


if __name__ == "__main__":
    draw = random.Random(1)
    clusters = [[round(draw.lognormvariate(0, 0.8), 6) for _ in range(8)] for _ in range(20)]
    equal = sum(of_appfl(cluster) == of_hcddl(cluster) for cluster in clusters)
    print(f"{equal} of {len(clusters)} clusters of 8 clients have the same steps in each client's first {JOBS} jobs")
    sys.exit(equal < len(clusters))
