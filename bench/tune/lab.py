#!/usr/bin/env python3
"""Profiles five hosts, tunes a scenario for them, deploys it before and after, and prints both gains.

The hosts are the network namespaces of tests/lab/lab.sh, which needs root, openssh-server, iproute2, nftables and
rustc. Their links are slow, so the network and not the shared processor sets the time.
"""

from __future__ import annotations

import argparse
import contextlib
import fcntl
import json
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path
from statistics import geometric_mean

ROOT = Path(__file__).resolve().parents[2]
SCENARIO = """\
topology: flat(4)
dataset: digits
partition: dirichlet(0.5)
model: {name: mlp, hidden: [64]}
training: {rounds: 200, target_accuracy: 0.93}
tiers: {global: {policy: fedavg}}
evaluation: {every: 1}
deploy: {checkpoint_every: 0}
"""
DELAY_MS, MBIT = 10, 8
SEEDS = (1, 2, 3)
INVENTORY = ("-i", "lab/inventory.ini")


class Lab:
    """The hosts and their controller."""

    def __init__(self, hcddl: Path, out: Path, lock: Path) -> None:
        self.hcddl, self.out, self.lock = hcddl, out, lock

    def do(self, *words: object) -> None:
        env = {**os.environ, "LAB_DIR": str(self.out / "lab")}
        command = [str(word) for word in (ROOT / "tests/lab/lab.sh", *words)]
        subprocess.run(command, env=env, cwd=self.out, check=True, stdout=subprocess.DEVNULL)

    def run(self, *words: object) -> None:
        self.do("ctl", "env", f"HOME={self.out / 'lab'}", self.hcddl, *words)

    @contextlib.contextmanager
    def measuring(self) -> Iterator[None]:
        with self.lock.open("a") as file:
            fcntl.flock(file, fcntl.LOCK_EX)
            yield

    def compare(self, command: str, *more: str) -> None:
        times: dict[str, list[float]] = {"calibrated.yml": [], "tuned/best.yml": []}
        for seed in SEEDS:
            for scenario, own in times.items():
                out = self.out / f"{command}-{Path(scenario).stem}-{seed}"
                self.run(command, scenario, *more, "--seed", seed, "--out", out)
                own.append(json.loads((out / "summary.json").read_text())["time_to_target_s"])
        before, after = map(geometric_mean, times.values())
        print(f"{command}: {before:.2f} s before, {after:.2f} s after, gain {before / after:.2f}; {times}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("out", type=Path, help="a new directory that all users can reach, such as /tmp/tune-lab")
    parser.add_argument("--hcddl", type=Path, default=ROOT / "target/release/hcddl")
    parser.add_argument("--budget", default="100000steps")
    parser.add_argument("--lock", type=Path, help="a file to lock while measuring, if other jobs wait for it")
    args = parser.parse_args()
    args.out.mkdir()
    lab = Lab(args.hcddl.resolve(), args.out.resolve(), args.lock or args.out / "lock")
    (lab.out / "scenario.yml").write_text(SCENARIO)
    try:
        lab.do("up", 5)
        # The program gets there before the links become slow.
        lab.run("deploy", "scenario.yml", *INVENTORY, "--set", "training.rounds=1", "--out", "first")
        lab.do("delay", "all", DELAY_MS, MBIT)
        with lab.measuring():
            lab.run("profile", "scenario.yml", *INVENTORY, "--out", "profile")
        (lab.out / "calibrated.yml").write_text(SCENARIO + (lab.out / "profile/profile.yml").read_text())
        lab.run("tune", "calibrated.yml", "--budget", args.budget, "--out", "tuned")
        result = json.loads((lab.out / "tuned/result.json").read_text())
        print("tune:", result["gain"], result["changes"], flush=True)
        lab.compare("sim")
        with lab.measuring():
            lab.compare("deploy", *INVENTORY)
    finally:
        lab.do("down")


if __name__ == "__main__":
    main()
