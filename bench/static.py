"""The release's static program against one from `cargo build --release`: `python bench/static.py STATIC NATIVE`.

The two take turns. Each line gives their median wall-clock times, start-up included, and the ratios of the turns.
"""

import argparse
import shlex
import statistics
import subprocess
import tempfile
import time
from pathlib import Path

FITS = "sim bench/drift/fits.yml"
WORKLOADS = {
    "quickstart": "sim scenarios/quickstart.yml",
    "small MLP": f"{FITS} --threads 1 --set training.rounds=1000",
    "4 MB MLP, two threads": f"{FITS} --threads 2 --set model.hidden=[1000,1000] --set training.rounds=15",
    "CNN": f"{FITS} --threads 1 --set 'model={{name: cnn, filters: 32, kernel: 3}}' --set training.rounds=100",
    "events": "sim bench/drift/async.yml --timing-only --runner direct --set training.rounds=200000",
    "actors": "sim bench/drift/actors.yml --timing-only --runner actors --set training.rounds=100000",
    "TCP": "sim bench/drift/tcp.yml --timing-only --runner direct --set training.rounds=200",
    "deployment": "deploy bench/drift/fits.yml --local --set model.hidden=[1000,1000] --set training.rounds=15",
}


def seconds(program: Path, arguments: str) -> float:
    """Times one run."""
    with tempfile.TemporaryDirectory() as folder:
        command = [str(program.resolve()), *shlex.split(arguments), "--out", f"{folder}/run"]
        start = time.perf_counter()
        result = subprocess.run(command, cwd=Path(__file__).parents[1], capture_output=True, text=True, check=False)
        if result.returncode:
            raise SystemExit(f"{shlex.join(command)} failed:\n{result.stderr}")
        return time.perf_counter() - start


def main() -> None:
    """Prints a Markdown table."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("static", type=Path)
    parser.add_argument("native", type=Path)
    parser.add_argument("--turns", type=int, default=5)
    args = parser.parse_args()
    print("| Workload | Static | Native | Ratio (range) |\n|---|---|---|---|")
    for name, arguments in WORKLOADS.items():
        turns = [(seconds(args.static, arguments), seconds(args.native, arguments)) for _ in range(args.turns)]
        static, native = map(statistics.median, zip(*turns, strict=True))
        ratios = sorted(first / second for first, second in turns)
        ratio = f"{statistics.median(ratios):.2f} ({ratios[0]:.2f} to {ratios[-1]:.2f})"
        print(f"| {name} | {static:.2f} s | {native:.2f} s | {ratio} |", flush=True)


if __name__ == "__main__":
    main()
