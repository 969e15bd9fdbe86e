"""Stores runs of the published algorithms, and a deployment of the README's class."""

import re
import shutil
from dataclasses import replace
from pathlib import Path

from projects import FOLDER, forget_interpreter, project, store_deployment, write
from workspace import Release, StoreError, commits, interrupt_midway

README = Path(__file__).resolve().parents[2] / "README.md"
COMMON = """data: {name: blobs, classes: 3, features: 4, samples: 120, test_samples: 60, spread: 1.0}
model: {name: mlp, hidden: [12]}
training: {rounds: 100, batch_size: 8, local: {steps: 2}}
network: {lan: {latency: "lognormal(2ms, 0.5)"}}
evaluation: {every: 25}
"""
SIMULATED = {
    "async_hfl": "topology: {name: tree, fanout: [2, 3]}\n"
    "tiers: {global: {policy: async_hfl}, local: {policy: {name: async_hfl, places: 2}}}\n",
    "mifa": "topology: flat(5)\ntiers: {global: {policy: mifa(3)}}\n",
}
DEPLOYED = """python: cached.py
topology: {name: tree, fanout: [2, 2]}
tiers: {global: {policy: cached}, local: {policy: fedavg}}
"""


def readme_class() -> str:
    found = re.search(r'```python title="scenarios/cached.py"\n(.*?)```', README.read_text(), re.DOTALL)
    if found is None:
        raise StoreError("the README has no scenarios/cached.py")
    return found[1]


def store_algorithms(release: Release) -> None:
    if release.python is None or (release.out / "algorithms").exists():
        return
    release = replace(release, program=release.python)
    for name, scenario in SIMULATED.items():
        with project(release, f"algorithms/{name}") as space:
            write(FOLDER / "scenario.yml", COMMON + scenario)
            args = ["sim", "scenario.yml", "--threads", "1", "--quiet", "--no-timeline", "--out"]
            space.run(*args, "whole")
            interrupt_midway(space, [*args, "run"], commits(FOLDER / "whole/summary.json"))
            forget_interpreter()
    with project(release, "algorithms/cached") as space:
        write(FOLDER / "scenario.yml", COMMON + DEPLOYED)
        write(FOLDER / "cached.py", readme_class())
        store_deployment(replace(space, components="cached.py"), "push")
        for cache in list(FOLDER.rglob("__pycache__")):
            shutil.rmtree(cache)
        forget_interpreter()
