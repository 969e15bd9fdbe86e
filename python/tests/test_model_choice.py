"""What `init` chooses for a table, against scikit-learn."""

from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from sklearn.linear_model import Ridge
from sklearn.metrics import r2_score
from test_logs import cli, in_a_new_folder, predict, save, train  # noqa: F401


def table(rows, columns, seed=0):
    return pd.DataFrame(np.random.default_rng(seed).normal(size=(rows, columns)).round(3)).add_prefix("x")


@pytest.mark.parametrize("is_linear", [True, False])
def test_the_model_is_no_worse_than_a_linear_one(is_linear):
    x = table(1300, 25 if is_linear else 3)
    y = x.sum(axis=1) + 2 * table(1300, 1, 1).x0 if is_linear else x.x0 * x.x1
    save(x.assign(y=y)[:300], "train.csv")
    save(x.assign(y=y)[300:], "test.csv")
    summary = train("--target y", "")
    assert ("a linear model does better" in summary["said"]) == is_linear
    assert summary["metrics"]["r2"] > max(0.7, Ridge().fit(x[:300], y[:300]).score(x[300:], y[300:]) - 0.02)


def test_sites_get_their_own_level_and_a_baseline():
    for site in range(3):
        rows = table(150, 2, site).assign(y=lambda own, level=5 * site: own.x0 + level)
        save(rows, f"{site + 7}/rows.csv")
    summary = train("--target y", "")
    assert all(site["metrics"]["r2"] > 0.8 and site["alone"]["r2"] > 0.8 for site in summary["evaluation"]["sites"])
    found = predict("logs/9/rows.csv").prediction
    assert r2_score(rows.y, found) > 0.8
    assert predict("- --site 9", text=rows.to_csv(index=False, header=False)).prediction.equals(found)
    assert predict("-", text=rows.assign(site=9).to_csv(index=False)).prediction.equals(found)
    assert "mean level" in cli("predict run -", text=rows.to_csv(index=False)).stderr
    assert "names no site" in cli("predict run -", text=rows.assign(site="").to_csv(index=False)).stderr
    cli("deploy scenario.yml --local --out deployed")
    assert summary["weight_digest"] in Path("deployed/summary.json").read_text()


def test_rare_categories_get_no_embedding():
    towns = [f"big{row % 120}" for row in range(1200)] + [f"small{row % 50}" for row in range(100)]
    save(table(1300, 2).assign(town=towns))
    data = "{name: table, train: logs/log.csv, test: logs/log.csv, target: x0}"
    Path("s.yml").write_text(f"{{topology: flat(2), dataset: {data}, model: {{name: mlp, embedding: 4}}}}")
    assert "keeps the 120 most frequent of its 170" in cli("check s.yml").stderr


def test_the_baselines_of_init_give_way_to_an_attack():
    for site in range(3):
        save(table(30, 2, site).assign(y=lambda own: own.x0 > 0), f"{site + 7}/rows.csv")
    cli("init --data logs --label y")
    done = cli("sim scenario.yml --set", "attacks=[{attack: label_flip, by: [worker1]}]")
    assert "`evaluation.baselines` has no effect" in done.stderr and "alone" not in done.stdout
