#!/usr/bin/env python3
"""Profiles five hosts, tunes three tasks for them, deploys each before and after, and prints a CSV table of the gains.

A time lasts until the evaluation that met the target is known. The hosts' links are slow, so that their shared
processor matters little.
"""

import sys
from statistics import geometric_mean

from hosts import Json, Lab
from tables import write_sites

WORKERS, DELAY_MS, MBIT = 4, 10, 8
SEEDS, BUDGET, FACTOR_MAX = (1, 2, 3), "100000steps", 1.5
BASE: Json = {
    "topology": f"flat({WORKERS})",
    "model": {"name": "mlp", "hidden": [64]},
    "tiers": {"global": {"policy": "fedavg"}},
    "evaluation": {"every": 1},
    "deploy": {"threads": 1},
}


def tasks(sites: Json) -> dict[str, Json]:
    slow = {"rounds": 300, "optimizer": {"learning_rate": 0.02}}
    return {
        "digits": {
            "dataset": "digits",
            "partition": "dirichlet(0.5)",
            "training": {"rounds": 200, "target_accuracy": 0.93},
        },
        "worst_site": sites | {"training": slow | {"target": {"metric": "worst_site_accuracy", "at_least": 0.8}}},
        "distant_site": sites
        | {"training": slow | {"target_accuracy": 0.82}, "injections": [{"where": "worker4", "add": "100ms"}]},
    }


def seconds(lab: Lab, command: str, scenario: str, out: str) -> float:
    """The geometric mean over the seeds."""
    runs = [lab.train(command, scenario, f"{out}-{seed}", "--seed", seed) for seed in SEEDS]
    if any(run["time_to_target_s"] is None for run in runs):
        sys.exit(f"{out} missed its target")
    return geometric_mean(run["time_to_target_s"] + run["metrics"].get("final_evaluation_s", 0) for run in runs)


def main() -> None:
    lab, holds = Lab(__doc__), True
    all_tasks = tasks(write_sites(lab.out / "sites", WORKERS, 600))
    print("task,command,own_s,best_s,gain")
    with lab.profiled(WORKERS, DELAY_MS, MBIT, BASE | all_tasks["digits"]) as profile:
        for name, task in all_tasks.items():
            file, gains = lab.write(name, BASE | task, profile), []
            lab.run("tune", file, name, "--budget", BUDGET)
            for command in "sim", "deploy":
                own = seconds(lab, command, file, f"{name}-{command}-own")
                best = seconds(lab, command, f"{name}/best.yml", f"{name}-{command}-best")
                gains.append(own / best)
                print(f"{name},{command},{own:.3f},{best:.3f},{own / best:.2f}", flush=True)
            holds &= gains[1] > 1 and max(gains) / min(gains) <= FACTOR_MAX
    sys.exit(0 if holds else "a deployed gain is not the predicted one")


if __name__ == "__main__":
    main()
