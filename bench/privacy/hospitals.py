"""Deploys hospitals.yml on this machine and scores each model with `predict`: hospitals.py PROGRAM HEART_FOLDER."""

import argparse
import csv
import json
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

RUNS, ACCURACY_MIN = 5, 0.74


def column(path: Path, name: str) -> list[str]:
    with path.open() as file:
        return [row[name] for row in csv.DictReader(file)]


def accuracy(program: Path, sites: Path, folder: Path) -> float:
    def call(*words: str | Path) -> None:
        subprocess.run([program, *words], cwd=folder, check=True, capture_output=True)

    call("deploy", Path(__file__).resolve().with_suffix(".yml"), "--local", f"--set=sites={sites}", "--out", "run")
    pairs: list[tuple[str, str]] = []
    for test in sorted(sites.glob("*/test.csv")):
        out = folder / f"{test.parent.name}.csv"
        call("predict", "run", test, "--out", out)
        pairs += zip(column(out, "prediction"), column(test, "disease"), strict=True)
    exact = statistics.mean(predicted == true for predicted, true in pairs)
    said = json.loads((folder / "run/summary.json").read_text())["metrics"]
    print(f"{said['epsilon']:.3f},{exact:.3f},{said['accuracy']:.3f},{said['accuracy_noise_std']:.3f}", flush=True)
    return exact


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path)
    parser.add_argument("sites", type=Path)
    options, scores = parser.parse_args(), []
    print("epsilon,accuracy,printed_accuracy,printed_noise_std")
    for _ in range(RUNS):
        with tempfile.TemporaryDirectory() as folder:
            scores.append(accuracy(options.program.resolve(), options.sites.resolve(), Path(folder)))
    print(f"mean accuracy {statistics.mean(scores):.3f}")
    sys.exit(0 if statistics.mean(scores) >= ACCURACY_MIN else f"that is below {ACCURACY_MIN}")


if __name__ == "__main__":
    main()
