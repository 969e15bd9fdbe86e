"""What the comparisons with published systems share: the data, and runs of the program."""

import argparse
import csv
import json
import os
import re
import subprocess
from pathlib import Path
from typing import Any

import numpy as np
import yaml  # type: ignore[import-untyped, unused-ignore]
from numpy.typing import NDArray

ROOT = Path(__file__).resolve().parents[2]


def data(name: str) -> Path:
    return Path(os.environ["HCDDL_DATA"], name)


def parser(description: str | None) -> argparse.ArgumentParser:
    made = argparse.ArgumentParser(description=description)
    made.add_argument("--program", default=str(ROOT / "target/release/hcddl"))
    return made


def cifar10(part: str) -> tuple[NDArray[np.uint8], NDArray[np.int64]]:
    """The images and labels of the binary files whose names begin with `part`: `data` or `test`."""
    files = sorted(data("cifar10").rglob(f"{part}_batch*.bin"))
    records = np.concatenate([np.fromfile(file, np.uint8) for file in files]).reshape(-1, 3073)
    return records[:, 1:].reshape(-1, 3, 32, 32), records[:, 0].astype(np.int64)


def imported(program: str, command: str, folder: Path) -> dict[str, Any]:
    """The scenario of a command line, without the random draws that PyTorch could not repeat."""
    (folder / "start.sh").write_text(command)
    text = subprocess.run([program, "import", folder / "start.sh"], check=True, capture_output=True, text=True).stdout
    scenario: dict[str, Any] = yaml.safe_load(re.sub(r"dropout\([\d.]+\)", "dropout(0)", text))
    if "alexnet" in command:
        scenario["model"]["dropout"] = 0
    scenario["training"]["shuffle"] = False
    return scenario


def accuracies(program: str, scenario: dict[str, Any], run: Path) -> list[float]:
    """The test accuracy at each evaluation of a simulation on one thread."""
    file = run.with_suffix(".yml")
    file.write_text(json.dumps(scenario))
    subprocess.run([program, "sim", file, "--out", run, "--threads", "1"], check=True, stdout=subprocess.DEVNULL)
    with (run / "metrics.csv").open() as metrics:
        return [float(row["accuracy"]) for row in csv.DictReader(metrics) if row["accuracy"]]
