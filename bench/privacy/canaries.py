"""Audits the printed epsilon by membership inference: canaries.py PROGRAM.

Each canary is a row with one huge feature of its own, so its clipped gradient has full length and touches weights that no
other row does. Half of the canaries are in the training file, and the attacker sees only the final model. A threshold is
chosen on some runs and judged on others, with Clopper-Pearson intervals (Jagielski et al., arXiv 2006.07709).
"""

import argparse
import json
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray
from safetensors.numpy import load_file
from scipy.stats import beta  # type: ignore[import-untyped]

CANARIES, DELTA, CUT = 1000, 1e-5, 4
# The weights stay near zero, so the canaries do not affect each other.
CLIP = 1e-6
# Each mechanism with the command that trains, and its noise multiplier.
AUDITS = [("dp_sgd", "sim", 2.0), ("dp_sgd", "deploy --local", 2.0), ("dp_fedavg", "sim", 2.5), ("dp_ftrl", "sim", 6.0)]

Scores = NDArray[np.float64]


def scenario(mechanism: str, noise: float) -> dict[str, Any]:
    privacy = {"clip": CLIP, "noise": noise, "delta": DELTA}
    common = {"dataset": {"name": "npz", "file": "rows.npz", "classes": 2}, "evaluation": {"metrics": []}}
    common["model"] = {"name": "softmax", "init": "normal(1e-20)"}
    if mechanism == "dp_sgd":
        training = {"rounds": 32, "batch_size": CANARIES // 8, "privacy": privacy}
        return {**common, "topology": "flat(1)", "training": training}
    tiers = {"global": {"policy": "fedavg", "aggregator": {"name": mechanism, **privacy}}}
    return {**common, "topology": f"flat({CANARIES})", "partition": "slices", "training": {"rounds": 4}, "tiers": tiers}


def train(command: list[str], mechanism: str, noise: float, seed: int) -> tuple[Scores, Scores, float]:
    """The scores of the members and of the others, and the printed epsilon."""
    is_member = np.random.default_rng(seed).permutation(CANARIES) < CANARIES // 2
    rows = np.diag(1000 * is_member).astype(np.float32)
    # As the stated relations have it, a record is removed, and a client is zeroed out.
    rows = rows[is_member] if mechanism == "dp_sgd" else rows
    labels = np.ones(len(rows), np.int64)
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        np.savez(folder / "rows.npz", x_train=rows, y_train=labels, x_test=rows[:1], y_test=labels[:1])
        (folder / "s.yml").write_text(json.dumps({**scenario(mechanism, noise), "seed": seed}))
        subprocess.run([*command, "s.yml", "--out", "run"], cwd=folder, check=True, capture_output=True)
        weights = load_file(folder / "run/model.safetensors")["linear1.weight"].astype(np.float64)
        metrics = json.loads((folder / "run/summary.json").read_text())["metrics"]
    scores = weights[:, 1] - weights[:, 0]
    return scores[is_member], scores[~is_member], metrics["epsilon" if mechanism == "dp_sgd" else "epsilon_clients"]


def lower_bound(members: Scores, others: Scores, threshold: float) -> float:
    """At 95 % confidence: each of the two rates may be off with 2.5 %."""
    hits, alarms = int((members > threshold).sum()), int((others > threshold).sum())
    true_rate = beta.ppf(0.025, hits, len(members) - hits + 1) if hits else 0
    false_rate = beta.ppf(0.975, alarms + 1, len(others) - alarms)
    return float(np.log(max(1, (true_rate - DELTA) / false_rate)))


def audit(command: list[str], mechanism: str, noise: float, runs: int) -> tuple[float, float]:
    """The lower bound and the printed epsilon."""
    members, others, epsilons = zip(*(train(command, mechanism, noise, seed) for seed in range(runs)), strict=True)
    chosen, judged = ((np.concatenate(members[half::2]), np.concatenate(others[half::2])) for half in (0, 1))
    threshold = max(np.sort(chosen[1])[-500:], key=lambda value: lower_bound(*chosen, value))
    return lower_bound(*judged, threshold), max(epsilons)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path)
    parser.add_argument("--runs", type=int, default=20)
    options, holds = parser.parse_args(), True
    print("mechanism,command,printed,lower_bound,lower_bound_with_cut_noise")
    for mechanism, words, noise in AUDITS:
        command = [str(options.program.resolve()), *words.split()]
        bound, printed = audit(command, mechanism, noise, options.runs)
        broken, _ = audit(command, mechanism, noise / CUT, options.runs)
        print(f"{mechanism},{words},{printed:.2f},{bound:.2f},{broken:.2f}", flush=True)
        holds &= bound < printed < broken
    sys.exit(0 if holds else "a printed epsilon is not between its two bounds")


if __name__ == "__main__":
    main()
