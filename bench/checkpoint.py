#!/usr/bin/env python3
"""Compares the checkpoints of two programs: their size, and the CPU time to write them.

    bench/checkpoint.py PROGRAM PEER_PROGRAM

Each scenario runs without checkpoints and with one at every opportunity. Opportunities are counted in events, so both
programs write the same states. The difference in CPU time is the cost of writing; waiting for the disk is left out.
"""

import argparse
import resource
import statistics
import subprocess
import tempfile
from pathlib import Path

COMMON = """
data: {name: blobs, classes: 10, features: 64, samples: 8000, test_samples: 100}
tiers: {global: {policy: async}}
evaluation: {every: 0}
"""
SCENARIOS = {
    "8 workers, 300,000 parameters": "topology: flat(8)\nmodel: {name: mlp, hidden: [4000]}\n"
    "training: {rounds: 400, batch: 1}",
    "1,000 workers, 650 parameters": "topology: flat(1000)\nmodel: softmax\ntraining: {rounds: 500, batch: 1}",
    "4,000 workers, no tensors": "topology: flat(4000)\nmodel: softmax\ntraining: {rounds: 16000}\ntiming_only: true",
}
REPETITIONS = 3


def cpu_seconds() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def run(program: Path, scenario: str, interval: str) -> tuple[float, int]:
    """The CPU time of a run, and the bytes of its last checkpoint."""
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        (folder / "scenario.yml").write_text(scenario + COMMON)
        options = ["--out", "run", "--threads", "1", "--no-timeline", "--quiet", "--checkpoint-every", interval]
        start = cpu_seconds()
        subprocess.run(
            [program.resolve(), "sim", "scenario.yml", *options], cwd=folder, check=True, capture_output=True
        )
        return cpu_seconds() - start, sum(path.stat().st_size for path in folder.glob("run/checkpoint.bin"))


def cost(program: Path, scenario: str) -> tuple[float, int]:
    seconds, size = run(program, scenario, "1ns")
    return seconds - run(program, scenario, "1h")[0], size


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path)
    parser.add_argument("peer", type=Path)
    args = parser.parse_args()
    for name, scenario in SCENARIOS.items():
        pairs = [(cost(args.program, scenario), cost(args.peer, scenario)) for _ in range(REPETITIONS)]
        time, size = (statistics.median(ours[i] / theirs[i] for ours, theirs in pairs) for i in (0, 1))
        print(f"{name}: {time:.2f} times the CPU time, {size:.2f} times the size", flush=True)


if __name__ == "__main__":
    main()
