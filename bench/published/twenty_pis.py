"""Trains the model of scenarios/published/twenty_pis.yml as its authors did, or with one departure.

It needs the binary version of cifar10 in HCDDL_DATA.
"""

import tempfile
from pathlib import Path
from typing import Any

import numpy as np
import yaml  # type: ignore[import-untyped, unused-ignore]
from numpy.typing import NDArray
from runs import ROOT, accuracies, cifar10, parser

CLIENTS = 40
DEPARTURES: dict[str, dict[str, Any]] = {
    "none": {},
    "shards": {"partition": "dirichlet(1.0)"},
    "pixels": {"normalise": "unit"},
}


def grey(part: str) -> tuple[NDArray[np.uint8], NDArray[np.int64]]:
    images, labels = cifar10(part)
    return np.einsum("nchw,c->nhw", images, [0.299, 0.587, 0.114]).round().astype(np.uint8), labels


def equal_shards(labels: NDArray[np.int64], seed: int) -> NDArray[np.int64]:
    """Each sample's client, or -1. Clients draw their mix of classes, and all shrink until every class suffices."""
    draws = np.random.default_rng(seed).dirichlet(np.ones(10), (10_000, CLIENTS))
    mixes = draws[draws.sum(1).max(1).argmin()]
    owners = np.full(len(labels), -1)
    for label, counts in enumerate((mixes * 5000 / mixes.sum(0).max()).astype(int).T):
        owners[np.flatnonzero(labels == label)[: counts.sum()]] = np.repeat(np.arange(CLIENTS), counts)
    return owners


def train(program: str, seed: int, departure: dict[str, Any]) -> list[float]:
    how = {"partition": "natural", "normalise": [0.4809, 0.2392]} | departure
    scenario = yaml.safe_load((ROOT / "scenarios/published/twenty_pis.yml").read_text())["scenario"]
    scenario["model"]["init"], scenario["training"]["rounds"] = "torch", 20
    (x, y), (x_test, y_test) = grey("data"), grey("test")
    owners = equal_shards(y, seed) if how["partition"] == "natural" else np.zeros_like(y)
    with tempfile.TemporaryDirectory() as folder:
        file, used = str(Path(folder, "grey.npz")), owners >= 0
        np.savez(file, x_train=x[used], y_train=y[used], owner=owners[used], x_test=x_test, y_test=y_test)
        scenario |= {
            "seed": seed,
            "topology": f"flat({CLIENTS})",
            "dataset": {"name": "npz", "file": file, "owner": "owner", "normalise": how["normalise"]},
            "partition": how["partition"],
            "tiers": {"global": {"policy": {"name": "fedavg", "clients": 20}}},
            "evaluation": {"every": 5},
        }
        return accuracies(program, scenario, Path(folder, "run"))


if __name__ == "__main__":
    options = parser(__doc__)
    options.add_argument("departure", choices=DEPARTURES)
    options.add_argument("--seed", type=int, default=1)
    given = options.parse_args()
    print(given.departure, given.seed, train(given.program, given.seed, DEPARTURES[given.departure]))
