#!/usr/bin/env python3
"""Compares `hcddl tune` with random search, Optuna and a full grid, and prints a CSV table.

Budgets count simulated gradient steps, so no figure depends on the machine or its load. The grid runs every setting
of space.yml on three seeds, until the validation accuracy reaches the target or default FedAvg would have reached it.
`tune` is given a tenth of the grid's steps. Random search and Optuna (TPE) get what `tune` really spent, and look
their runs up in the grid: one seed for each trial, stopped at the best time so far. Every choice is then measured on
the test set with fresh seeds. Needs Optuna and PyYAML.
"""

from __future__ import annotations

import argparse
import itertools
import json
import math
import subprocess
from pathlib import Path
from statistics import geometric_mean, mean
from typing import Any

import optuna  # type: ignore[import-not-found, unused-ignore]
import yaml  # type: ignore[import-untyped, unused-ignore]

HERE = Path(__file__).resolve().parent
AXES = yaml.safe_load((HERE / "space.yml").read_text())["axes"]
POINTS = list(itertools.product(*(range(len(levels)) for levels in AXES.values())))
GRID_SEEDS, FRESH_SEEDS = [1, 2, 3], list(range(101, 121))
Run = dict[str, Any]


def setting(point: tuple[int, ...]) -> dict[str, Any]:
    return {key: levels[index] for (key, levels), index in zip(AXES.items(), point, strict=True)}


def seconds(run: Run) -> float:
    return float(run["time_to_target_s"] or math.inf)


class Task:
    """One scenario. Finished studies in `out` are reused."""

    def __init__(self, hcddl: Path, name: str, out: Path) -> None:
        self.hcddl, self.file, self.out = hcddl, HERE / f"{name}.yml", out / name
        self.out.mkdir(parents=True, exist_ok=True)

    def run(self, *words: object) -> None:
        subprocess.run([self.hcddl, *map(str, words), "--quiet"], check=True, stdout=subprocess.DEVNULL)

    def study(self, name: str, scenario: Path, levels: list[Any], seeds: list[int], **trial: Any) -> list[Run]:
        study = {
            "scenario": str(scenario),
            "axes": {"setting": dict(enumerate(levels))},
            "seeds": {"data": seeds, "init": 1, "interleaving": 1},
            "trial": trial,
        }
        (self.out / f"{name}.yml").write_text(json.dumps(study))
        self.run("study", self.out / f"{name}.yml", "--out", self.out / name)
        runs = map(json.loads, (self.out / name / "finished.jsonl").read_text().splitlines())
        return [run["summary"] for run in sorted(runs, key=lambda run: run["run"])]

    def grid(self) -> dict[tuple[int, ...], list[Run]]:
        data = {"dataset": {"name": "digits", "validation": 0.15}}
        limit = max(map(seconds, self.study("limit", self.file, [data], GRID_SEEDS, on_validation=True)))
        levels = [data | setting(point) for point in POINTS]
        runs = iter(self.study("grid", self.file, levels, GRID_SEEDS, on_validation=True, time_s_max=limit))
        return {point: [next(runs) for _ in GRID_SEEDS] for point in POINTS}

    def measure(self, point: tuple[int, ...]) -> list[Run]:
        return self.study("fresh-" + "-".join(map(str, point)), self.file, [setting(point)], FRESH_SEEDS)

    def tune(self, name: str, steps: int, *more: object) -> tuple[list[Run], int]:
        self.run("tune", self.file, "--budget", f"{steps}steps", "--out", self.out / name, *more)
        spent = json.loads((self.out / name / "result.json").read_text())["gradient_steps"]
        return self.study(f"{name}-fresh", self.out / name / "best.yml", [{}], FRESH_SEEDS), spent


def search(sampler: Any, runs: dict[tuple[int, ...], Run], steps: float) -> tuple[int, ...]:
    """The best point that an Optuna sampler finds. A repeated point is free, and a stopped run still shows its result."""
    study, best = optuna.create_study(sampler=sampler), math.inf
    tried: dict[tuple[int, ...], float] = {}
    for _ in range(2 * len(POINTS)):
        trial = study.ask()
        point = tuple(
            trial.suggest_categorical(key, range(len(levels)))
            if isinstance(levels[0], str)
            else trial.suggest_int(key, 0, len(levels) - 1)
            for key, levels in AXES.items()
        )
        if point not in tried:
            steps -= runs[point]["gradient_steps"] * min(1, best / runs[point]["virtual_time_s"])
            tried[point] = seconds(runs[point])
            best = min(best, tried[point])
        study.tell(trial, tried[point])
        if steps <= 0:
            break
    return min(tried, key=tried.__getitem__)


def compare(task: Task, repeats: int) -> dict[str, list[tuple[list[Run], int]]]:
    """For each method and repetition, the fresh runs of its choice and the steps that it spent."""
    grid = task.grid()
    steps = sum(run["gradient_steps"] for runs in grid.values() for run in runs)
    best = min(grid, key=lambda point: math.prod(map(seconds, grid[point])))
    found = {
        "default FedAvg": [(task.study("default", task.file, [{}], FRESH_SEEDS), 0)],
        "full grid": [(task.measure(best), steps)],
    }
    for seed in range(1, repeats + 1):
        tuned, spent = task.tune(f"tune-{seed}", steps // 10, "--seed", seed, "--space", HERE / "space.yml")
        found.setdefault("tune", []).append((tuned, spent))
        one_seed = {point: runs[seed % len(runs)] for point, runs in grid.items()}
        for name, sampler in ("random search", optuna.samplers.RandomSampler), ("Optuna", optuna.samplers.TPESampler):
            found.setdefault(name, []).append((task.measure(search(sampler(seed=seed), one_seed, spent)), spent))
        built_in = task.tune(f"tune-built-in-{seed}", steps // 10, "--seed", seed)
        found.setdefault("tune with its own space", []).append(built_in)
    return found


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("tasks", nargs="*", default=["slow_wan", "stragglers", "wifi_non_iid"])
    parser.add_argument("--hcddl", type=Path, default=HERE.parents[1] / "target/release/hcddl")
    parser.add_argument("--out", type=Path, default=Path("runs/tune-compare"))
    parser.add_argument("--repeats", type=int, default=3)
    args = parser.parse_args()
    optuna.logging.set_verbosity(optuna.logging.ERROR)
    print("task,method,gradient_steps,time_s,time_s_min,time_s_max,fresh_runs,missed")
    for name in args.tasks:
        for method, found in compare(Task(args.hcddl.resolve(), name, args.out.resolve()), args.repeats).items():
            # A run that misses the target counts with its whole length.
            times = [geometric_mean(run["virtual_time_s"] for run in runs) for runs, _ in found]
            missed = [math.isinf(seconds(run)) for runs, _ in found for run in runs]
            figures = [f"{time:.4g}" for time in (geometric_mean(times), min(times), max(times))]
            steps = round(mean(steps for _, steps in found))
            print(name, method, steps, *figures, len(missed), sum(missed), sep=",", flush=True)


if __name__ == "__main__":
    main()
