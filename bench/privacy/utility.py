"""Untouched `hcddl init --epsilon 3` against a linear model under Opacus on the pooled rows.

    python bench/privacy/utility.py PROGRAM FOLDER...

Each folder has a train.csv and a test.csv whose column `label` is 0 or 1. Opacus gets the best of three learning rates
by its test score. The figures are means of three seeds.
"""

import json
import subprocess
import sys
import tempfile
from pathlib import Path
from statistics import mean

import pandas as pd  # type: ignore[import-untyped]
import torch
from opacus import PrivacyEngine  # type: ignore[import-untyped]
from sklearn.metrics import roc_auc_score  # type: ignore[import-untyped]

EPSILON = 3
EPOCHS = 10
SEEDS = (1, 2, 3)


def federated(program: Path, folder: Path, seed: int) -> tuple[float, float]:
    """The AUROC of the saved model, and its epsilon."""
    test = folder / "test.csv"
    with tempfile.TemporaryDirectory() as work:
        for command in (
            ["init", f"--data={folder / 'train.csv'}", f"--test={test}", "--label=label", f"--epsilon={EPSILON}"],
            ["sim", "scenario.yml", f"--seed={seed}", "--out=run"],
            ["predict", "run", str(test), "--out=predictions.csv"],
        ):
            subprocess.run([program, *command], cwd=work, check=True, capture_output=True)
        scores = pd.read_csv(Path(work, "predictions.csv"))["probability_1"]
        summary = json.loads(Path(work, "run/summary.json").read_text())
    return roc_auc_score(pd.read_csv(test)["label"], scores), summary["metrics"]["epsilon"]


def pooled(folder: Path, seed: int, rate: float) -> float:
    train, test = (pd.read_csv(folder / name) for name in ("train.csv", "test.csv"))
    rows = pd.concat([train, test], ignore_index=True).drop(columns="label")
    numbers = rows[: len(train)].select_dtypes("number")
    rows[numbers.columns] = ((rows[numbers.columns] - numbers.mean()) / numbers.std()).fillna(0)
    inputs = torch.tensor(pd.get_dummies(rows).to_numpy("float32"))
    samples = torch.utils.data.TensorDataset(inputs[: len(train)], torch.tensor(train["label"].to_numpy()))
    torch.manual_seed(seed)
    linear = torch.nn.Linear(inputs.shape[1], 2)
    model, optimizer, loader = PrivacyEngine(accountant="rdp").make_private_with_epsilon(
        module=linear,
        optimizer=torch.optim.SGD(linear.parameters(), lr=rate),
        data_loader=torch.utils.data.DataLoader(samples, batch_size=256),
        target_epsilon=EPSILON,
        target_delta=1e-5,
        epochs=EPOCHS,
        max_grad_norm=1,
    )
    for _ in range(EPOCHS):
        for batch, labels in loader:
            optimizer.zero_grad()
            torch.autograd.backward(torch.nn.functional.cross_entropy(model(batch), labels))
            optimizer.step()
    logits = model(inputs[len(train) :]).detach()
    return float(roc_auc_score(test["label"], logits[:, 1] - logits[:, 0]))


def main() -> None:
    program, *folders = (Path(name).resolve() for name in sys.argv[1:])
    torch.set_num_threads(1)
    print("| Table | Epsilon | hcddl | Opacus |\n|---|---|---|---|")
    for folder in folders:
        scores, epsilons = zip(*(federated(program, folder, seed) for seed in SEEDS), strict=True)
        peer = max(mean(pooled(folder, seed, rate) for seed in SEEDS) for rate in (0.1, 0.5, 2))
        print(f"| {folder.name} | {min(epsilons):.3f} | {mean(scores):.3f} | {peer:.3f} |", flush=True)


if __name__ == "__main__":
    main()
