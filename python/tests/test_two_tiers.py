"""Two-tier FedAsync against an event loop that follows docs/algorithms/hierarchical.md and nothing else."""

import heapq
import itertools

import numpy as np
import pytest

import hcddl

EDGES, CLIENTS, STEPS, RATE, ALPHA, COMMITS = 3, 3, 2, 0.1, 0.6, 40
# Irrational, so that no two events have the same time.
SLOWDOWN = [prime**0.5 for prime in (2, 7, 17, 3, 11, 23, 5, 13, 19)]
STEP_S, LAN_S, WAN_S = 0.01, 0.001, 0.0313
CENTRES = np.random.default_rng(0).uniform(-1, 1, (EDGES * CLIENTS, 5))


def train(client, x):
    for _ in range(STEPS):
        x = x - RATE * (x - CENTRES[client])
    return x


class Quadratics(hcddl.Learner):
    flops = 0

    def __init__(self):
        self.tensors = [("x", [5])]

    def first(self, seed):
        return np.zeros(5, np.float32)

    def train(self, shard, version, params, steps, key):
        return train(shard, params).astype(np.float32), 0.0, 1

    def evaluate(self, params, shard):
        return float(((params - CENTRES) ** 2).mean()), 0.0, 1


class Server:
    def __init__(self):
        self.x, self.commits = np.zeros(5), 0
        self.download, self.pushed, self.unpushed = 0, self.x, 0
        self.is_unanswered, self.waiting = False, None

    def commit(self, x, base):
        a = ALPHA * (1 + self.commits - base) ** -0.5
        self.x = (1 - a) * self.x + a * x
        self.commits += 1


def reference(every, wait):
    cloud, edges = Server(), [Server() for _ in range(EDGES)]
    events, order = [], itertools.count()

    def at(time, *event):
        heapq.heappush(events, (time, next(order), *event))

    def hand_out(now, client):
        edge = edges[client // CLIENTS]
        at(now + 2 * LAN_S + STEPS * STEP_S * SLOWDOWN[client], "update", client, train(client, edge.x), edge.commits)

    for index, edge in enumerate(edges):
        edge.waiting = list(range(index * CLIENTS, (index + 1) * CLIENTS))
        at(WAN_S, "answer", index, cloud.x, 0)
    while cloud.commits < COMMITS:
        now, _, kind, index, x, version = heapq.heappop(events)
        if kind == "push":
            cloud.commit(x, version)
            at(now + WAN_S, "answer", index, cloud.x, cloud.commits)
        elif kind == "answer":
            edge = edges[index]
            edge.x, edge.pushed = x + (edge.x - edge.pushed), x
            waiting, edge.waiting = edge.waiting or [], None
            edge.download, edge.is_unanswered = version, False
            for client in waiting:
                hand_out(now, client)
        else:
            edge = edges[index // CLIENTS]
            edge.commit(x, version)
            edge.unpushed += 1
            if edge.unpushed >= every and wait and edge.waiting is None:
                edge.waiting = []
            if edge.unpushed >= every and not edge.is_unanswered:
                edge.pushed, edge.unpushed, edge.is_unanswered = edge.x, 0, True
                at(now + WAN_S, "push", index // CLIENTS, edge.x, edge.download)
            if edge.waiting is None:
                hand_out(now, index)
            else:
                edge.waiting.append(index)
    return cloud.x


@pytest.mark.parametrize("wait", [True, False])
@pytest.mark.parametrize("every", [1, 2, 7])
def test_the_manual_is_enough_to_reproduce_the_weights(every, wait):
    scenario = {
        "topology": {"name": "tree", "fanout": [EDGES, CLIENTS]},
        "training": {"rounds": COMMITS, "local": {"steps": STEPS}},
        "tiers": {
            "global": {"policy": "fedasync"},
            "local": {"policy": "fedasync", "uplink": {"push": f"every({every})", "wait": wait}},
        },
        "devices": {
            "workers": f"fixed({STEP_S}s)",
            "servers": "instant",
            "slowdown": {f"worker{index + 1}": factor for index, factor in enumerate(SLOWDOWN)},
        },
        "network": {
            "contention": "none",
            "lan": {"profile": "ideal", "latency": f"{LAN_S}s"},
            "wan": {"profile": "ideal", "latency": f"{WAN_S}s"},
        },
    }
    found = hcddl.simulate(scenario, learner=Quadratics).weights["x"]
    np.testing.assert_allclose(found, reference(every, wait), rtol=0, atol=1e-6)
