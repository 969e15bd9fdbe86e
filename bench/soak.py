#!/usr/bin/env python3
"""Trains on a tree of seven hosts while nodes are killed, hosts reboot and cables are cut. Nobody intervenes.

Exits with 1 unless the run finishes within 0.02 of the undisturbed accuracy, replays exactly and leaves nothing
behind. Needs root and what tests/lab/lab.sh needs.
"""

from __future__ import annotations

import argparse
import itertools
import json
import os
import random
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

REPOSITORY = Path(__file__).resolve().parent.parent
NODES = ["global", "local1", "worker1", "worker2", "local2", "worker3", "worker4"]
HOSTS = {node: f"h{number}" for number, node in enumerate(NODES, 1)}
FAULTS = ["kill", "power cut", "reboot", "cable cut"]
# Paced to two rounds a second, which needs little CPU. Everything about recovery has its default.
SCENARIO = """\
topology: {name: tree, fanout: [2, 2]}
data: digits
model: {name: mlp, hidden: [16]}
training: {rounds: ROUNDS, batch: 8, local: {steps: 2}, optimizer: {lr: 0.05}}
tiers: {global: {policy: fedavg}, local: {policy: fedavg}}
evaluation: {every: 20}
devices: {workers: fixed(250ms), servers: instant}
deploy: {paced: true, threads: 1}
"""


class Lab:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        variables = [f"LAB_DIR={folder}", f"LAB_PREFIX=soak{os.getpid()}"]
        self.command = ["env", *variables, str(REPOSITORY / "tests/lab/lab.sh")]

    def __call__(self, *arguments: str, check: bool = True) -> str:
        return subprocess.run([*self.command, *arguments], check=check, stdout=subprocess.PIPE, text=True).stdout

    def read(self, node: str, name: str) -> dict[str, Any]:
        """A JSON file of the run on a node's host; empty if there is none."""
        for path in (self.folder / "hosts" / HOSTS[node] / "home/.hcddl").glob(f"**/runs/*/{name}"):
            return dict(json.loads(path.read_text()))
        return {}

    def progress(self, node: str) -> tuple[int, int]:
        """The node's incarnation and its commits."""
        progress = self.read(node, f"nodes/{node}/progress.json")
        return progress.get("birth", 0), progress.get("commits", 0)

    def processes(self, node: str) -> list[str]:
        listed = self("exec", HOSTS[node], "ps", "-u", "pi", "-o", "pid=,comm=", check=False)
        return [line.split()[0] for line in listed.splitlines() if "sshd" not in line]


def wait_for(holds: Callable[[], bool], seconds: float) -> bool:
    deadline = time.monotonic() + seconds
    while not holds():
        if time.monotonic() > deadline:
            return False
        time.sleep(0.05)
    return True


def schedule(draw: random.Random) -> Iterator[tuple[str, str]]:
    """Every fault hits every node once before any pair repeats."""
    pairs = list(itertools.product(FAULTS, NODES))
    while True:
        yield from draw.sample(pairs, len(pairs))


def strike(lab: Lab, fault: str, node: str, outage_s: float) -> None:
    host = HOSTS[node]
    if fault == "kill":
        wait_for(lambda: lab.read(node, "agent.json")["nodes"][0]["pid"] is not None, 60)
        lab("exec", host, "kill", "-KILL", str(lab.read(node, "agent.json")["nodes"][0]["pid"]))
    elif fault == "cable cut":
        lab("isolate", host)
        time.sleep(outage_s)
        lab("heal")
    else:
        if fault == "reboot":
            lab("exec", host, "kill", "-TERM", *lab.processes(node), check=False)
            time.sleep(1)
        lab("crash", host)
        time.sleep(outage_s / 2)
        lab("boot", host)


def seconds_to_contribute(lab: Lab, worker: str, incarnation: int) -> float:
    """An upper bound: a worker finishes its second job only after its first update was aggregated."""
    begun = time.monotonic()
    wait_for(lambda: lab.progress(worker) >= (incarnation + 1, 2), 120)
    return time.monotonic() - begun


def disturb(lab: Lab, options: argparse.Namespace) -> None:
    draw, begun, recoveries = random.Random(options.seed), time.monotonic(), []
    for due, (fault, node) in zip(range(0, options.minutes * 60, options.every), schedule(draw), strict=False):
        time.sleep(max(0.0, begun + due - time.monotonic()))
        print(f"{due:5} s, version {lab.progress('global')[1]:4}: {fault} of {node}", flush=True)
        incarnation, _ = lab.progress(node)
        strike(lab, fault, node, draw.uniform(0.05, 0.7) * options.every)
        if fault == "kill" and node.startswith("worker"):
            recoveries.append(seconds_to_contribute(lab, node, incarnation))
    if recoveries:
        median, longest = statistics.median(recoveries), max(recoveries)
        print(f"{len(recoveries)} killed workers contributed again after {median:.1f} s (longest: {longest:.1f} s)")


def deploy(lab: Lab, options: argparse.Namespace) -> dict[str, bool]:
    inventory = lab.folder / "inventory.ini"
    command = [*lab.command, "ctl", options.program, "deploy", "soak.yml", "-i", inventory, "--out", "run"]
    with Path("controller.txt").open("w") as log, subprocess.Popen(command, stdout=log, stderr=log) as controller:
        try:
            wait_for(lambda: lab.progress("global")[1] > 0 or controller.poll() is not None, 600)
            if lab.progress("global")[1] == 0:
                sys.exit(f"the run did not start; see {Path.cwd()}/controller.txt")
            disturb(lab, options)
            code = controller.wait(options.minutes * 60 + 300)
        finally:
            controller.kill()
    is_clean = wait_for(lambda: not any(lab.processes(node) or lab.read(node, "agent.json") for node in NODES), 5)
    return {"finished": code == 0, "left nothing behind": is_clean}


def compare(program: Path) -> dict[str, bool]:
    # An undisturbed synchronous deployment has the weights of its simulation.
    subprocess.run([program, "sim", "soak.yml", "--out", "calm", "-q"], check=True, stdout=subprocess.DEVNULL)
    run, calm = (json.loads(Path(name, "summary.json").read_text()) for name in ("run", "calm"))
    print(f"accuracy {run['accuracy']:.4f} after {run['commits']} rounds; undisturbed {calm['accuracy']:.4f}")
    replay = subprocess.run([program, "replay", "run"], check=False, capture_output=True, text=True)
    print(replay.stderr, end="")
    is_whole = run["weight_digest"] in replay.stderr and "not executed" not in replay.stderr
    return {
        "made all rounds": run["commits"] == calm["commits"],
        "within 0.02": abs(run["accuracy"] - calm["accuracy"]) <= 0.02,
        "replays exactly": replay.returncode == 0 and is_whole,
    }


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--program", type=Path, default=REPOSITORY / "target/release/hcddl")
    parser.add_argument("--out", type=Path, default=Path("runs/soak"), help="a new directory for the results")
    parser.add_argument("--minutes", type=int, default=20, help="how long faults go on")
    parser.add_argument("--every", type=int, default=30, help="seconds between two faults")
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    options.program = options.program.resolve()
    options.out.mkdir(parents=True)
    os.chdir(options.out)
    Path("soak.yml").write_text(SCENARIO.replace("ROUNDS", str(options.minutes * 120)))
    lab = Lab(Path(tempfile.mkdtemp(prefix="hcddl-soak-")))
    try:
        lab("up", str(len(NODES)))
        checks = deploy(lab, options)
    finally:
        lab("down")
    checks |= compare(options.program)
    for name, holds in checks.items():
        print(f"{'ok  ' if holds else 'FAIL'} {name}")
    return 0 if all(checks.values()) else 1


if __name__ == "__main__":
    sys.exit(main())
