"""Each deployed node's peak memory against `hcddl check`: `python bench/memory.py PROGRAM [--seed N] [--caps]`.

Draws 12 deployments with large models or data. Fails if a peak is outside 0.6 to 1.15 of its estimate. With --caps, it simulates
each under `ulimit -d` instead, and fails if a run is ended by a signal or a panic.
"""

import argparse
import ctypes
import json
import os
import random
import re
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import numpy as np

SET_CHILD_SUBREAPER = 36
TIERS: list[dict[str, Any]] = [
    {"policy": "sync", "optimizer": "adam"},
    {"policy": "fedavg"},
    {"policy": "fedasync"},
    {"policy": "scaffold"},
    {"policy": "fedavg", "secure": {"threshold": 0.7}},
    {"policy": "fedavg", "aggregator": "median"},
]


def draw(number: int, generator: random.Random, folder: Path) -> dict[str, Any]:
    """Every third scenario has large data, and the others a large model."""
    tier = TIERS[(number - number // 3) % len(TIERS)]
    scenario: dict[str, Any] = {
        "topology": f"flat({generator.randint(3 if tier.keys() & {'secure', 'aggregator'} else 1, 4)})",
        "dataset": {"name": "digits", "limit_test": 8},
        "model": {"name": "mlp", "hidden": [generator.randrange(1500, 3200)] * 2},
        "training": {"rounds": 5, "batch_size": 4, "local": {"steps": 1}},
        "tiers": {"global": tier},
        "deploy": {"checkpoint_every": generator.choice([0, 2, 2]), "threads": 1, "detection": "60s"},
    }
    if tier["policy"].startswith("fed"):
        scenario["training"]["optimizer"] = generator.choice(["sgd", "adam"])
    if number % 3 == 2:
        x = np.random.default_rng(number).random((generator.randrange(60_000, 160_000), 400), dtype="f4")
        y = np.arange(len(x)) % 3
        np.savez(folder / "data.npz", x_train=x, y_train=y, x_test=x[::5], y_test=y[::5])
        scenario |= {"dataset": {"name": "npz", "file": "data.npz"}, "model": "softmax"}
    return scenario


def descendants(pid: str) -> Iterator[str]:
    """The processes below one."""
    for path in Path("/proc", pid, "task").glob("*/children"):
        for child in path.read_text().split():
            yield child
            yield from descendants(child)


def peaks(program: str, file: Path) -> dict[str, float]:
    """The MB of each node. Nodes leave their parent, so this process adopts them."""
    ctypes.CDLL(None).prctl(SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    found: dict[str, float] = {}
    command = [program, "deploy", str(file), "--local", f"--out={file.parent}/run"]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as run:
        while run.poll() is None:
            with suppress(OSError):
                for pid in descendants(str(os.getpid())):
                    name = re.search(r"global|worker\d+", Path("/proc", pid, "cmdline").read_text())
                    peak = re.search(r"VmHWM:\s+(\d+)", Path("/proc", pid, "status").read_text())
                    if name and peak:
                        found[name[0]] = max(found.get(name[0], 0), int(peak[1]) * 1024e-6)
            time.sleep(0.03)
    if run.returncode or not found:
        sys.exit(f"the deployment failed: {file.read_text()}")
    return found


def is_estimated(program: str, file: Path) -> bool:
    """Prints each node's peak and its share of the estimate."""
    said = subprocess.check_output([program, "check", str(file)], text=True, stderr=subprocess.DEVNULL)
    sizes = re.findall(r"([\d.]+) ([kMG])B for a (worker|server)", said)
    estimates = {role: float(size) * {"k": 1e-3, "M": 1, "G": 1e3}[unit] for size, unit, role in sizes}
    fits = True
    for name, peak in sorted(peaks(program, file).items()):
        share = peak / estimates["server" if name == "global" else "worker"]
        print(f"  {name} {peak:.0f} MB ({share:.2f})", end="")
        fits &= 0.6 <= share <= 1.15
    return fits


def never_aborts(program: str, file: Path) -> bool:
    """Prints the exit code under each cap."""
    codes = {}
    for cap in (150, 300, 450, 700, 1500):
        script = f'ulimit -d {cap}000 && exec "$0" sim "$1" --out "$1.{cap}"'
        codes[cap] = subprocess.run(["sh", "-c", script, program, file], capture_output=True, check=False).returncode
    print(" ", codes, end="")
    return set(codes.values()) <= {0, 1, 2}


def main() -> None:
    """Runs all deployments, also after one is out of bounds."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--caps", action="store_true")
    arguments = parser.parse_args()
    generator, failed = random.Random(arguments.seed), 0
    for number in range(12):
        with tempfile.TemporaryDirectory() as folder:
            scenario, file = draw(number, generator, Path(folder)), Path(folder, "scenario.yml")
            file.write_text(json.dumps(scenario))
            optimizer, every = scenario["training"].get("optimizer", ""), scenario["deploy"]["checkpoint_every"]
            print(scenario["model"], scenario["tiers"]["global"], optimizer, f"checkpoint_every: {every}")
            failed += not (never_aborts if arguments.caps else is_estimated)(arguments.program, file)
            print(flush=True)
    sys.exit(f"{failed} of 12 are out of bounds" if failed else 0)


if __name__ == "__main__":
    main()
