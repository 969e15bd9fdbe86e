#!/usr/bin/env python3
"""Profiles three hosts once, predicts 12 random scenarios, deploys each once, and prints a CSV table.

Steps are not paced, so there are two workers of one thread for a machine with two cores. Needs MNIST in HCDDL_DATA.
"""

import csv
import random
import statistics
import sys

from hosts import Json, Lab
from tables import write_sites

SCENARIOS, SECONDS = 12, 8
WORKERS, DELAY_MS, MBIT = 2, 5, 50
MEDIAN_ERROR_MAX, FACTOR_MAX = 0.15, 1.5
BASE: Json = {
    "topology": f"flat({WORKERS})",
    "dataset": {"name": "mnist", "limit_train": 4000, "limit_test": 1000},
    "model": {"name": "mlp", "hidden": [64]},
    "training": {"batch_size": 32, "local": {"steps": 4}},
    "tiers": {"global": {"policy": "fedavg"}},
    "deploy": {"threads": 1},
}
MODELS: Json = {
    "softmax": "softmax",
    "mlp 16": {"name": "mlp", "hidden": [16]},
    "mlp 256": {"name": "mlp", "hidden": [256]},
    "mlp 128x128": {"name": "mlp", "hidden": [128, 128]},
    "lenet": "lenet",
}


def choose(draw: random.Random) -> Json:
    sites, privacy = draw.random() < 0.5, draw.random() < 0.33
    return {
        "model": draw.choice([name for name in MODELS if name != "lenet" or not sites]),
        "batch": draw.choice([8, 16, 64, 256, 512]),
        "steps": draw.choice([1, 2, 8, 32, 64]),
        "policy": draw.choice(["fedavg", "fedadam", "fedprox", "fedasync", "fedbuff(2)"]),
        "sites": sites,
        "target": draw.random() < 0.5,
        "privacy": privacy,
    }


def scenario(choice: Json, sites: Json) -> Json:
    training = {"batch_size": choice["batch"], "local": {"steps": choice["steps"]}}
    own = {"model": MODELS[choice["model"]], "tiers": {"global": {"policy": choice["policy"]}}, "training": training}
    if choice["privacy"]:
        training["privacy"] = {"max_grad_norm": 1, "noise_multiplier": 1}
    if choice["target"]:
        training["target_accuracy"] = 0.97
        own["evaluation"] = {"every": 1}
    return BASE | own | (sites if choice["sites"] else {})


def per_commit(summary: Json) -> float:
    return float(summary["virtual_time_s"] / summary["commits"])


def main() -> None:
    lab, draw = Lab(__doc__), random.Random(1)
    choices, ratios = [choose(draw) for _ in range(SCENARIOS)], []
    sites = write_sites(lab.out / "sites", WORKERS, 2000)
    table = csv.writer(sys.stdout, lineterminator="\n")
    table.writerow([*choices[0], "commits", "computing", "predicted_ms", "measured_ms", "error"])
    with lab.profiled(WORKERS, DELAY_MS, MBIT, BASE) as profile:
        for index, choice in enumerate(choices):
            file = lab.write(f"scenario{index}", scenario(choice, sites), profile)
            brief = lab.train("sim", file, f"brief{index}", "--set=training.rounds=4")
            rounds = f"--set=training.rounds={max(8, round(SECONDS / per_commit(brief)))}"
            simulated, deployed = (lab.train(how, file, f"{how}{index}", rounds) for how in ("sim", "deploy"))
            ratios.append(per_commit(simulated) / per_commit(deployed))
            times = [f"{1000 * per_commit(run):.1f}" for run in (simulated, deployed)]
            split = deployed["time_split"]["worker"]
            computing = f"{split['compute'] / (sum(split.values()) - split['nodes']):.2f}"
            table.writerow([*choice.values(), deployed["commits"], computing, *times, f"{ratios[-1] - 1:.3f}"])
            sys.stdout.flush()
    median, worst = statistics.median(abs(ratio - 1) for ratio in ratios), max(max(ratios), 1 / min(ratios))
    print(f"median error {median:.1%}, worst factor {worst:.2f}", file=sys.stderr)
    sys.exit(median > MEDIAN_ERROR_MAX or worst >= FACTOR_MAX)


if __name__ == "__main__":
    main()
