"""What `init` makes of tables and sites as they come, and what their probabilities mean."""

import json
import os
import re
import subprocess
from pathlib import Path

import numpy as np
import onnxruntime
import pandas as pd
import pytest
import yaml


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def run(line, may_fail=False):
    done = subprocess.run([os.environ["HCDDL_BIN"], *line.split()], capture_output=True, text=True, check=False)
    assert done.returncode in ((0, 2) if may_fail else (0,)), done.stderr
    return done


def patients(random, rows, logit=0.0):
    age, dose = random.normal(size=(2, rows)).round(3)
    is_ill = random.random(rows) < 1 / (1 + np.exp(-logit - age))
    sex = random.choice(["female", "male"], rows)
    return pd.DataFrame({"age": age, "dose": dose, "sex": sex, "state": np.where(is_ill, "ill", "well")})


def save(sites, layout):
    """Returns the flags of `init`."""
    if layout == "column":
        pd.concat(rows.assign(home=name) for name, rows in sites.items()).to_csv("all.csv", index=False)
        return "--data all.csv --site home"
    if layout == "sheets":
        with pd.ExcelWriter("all.xlsx") as book:
            for name, rows in sites.items():
                rows.to_excel(book, sheet_name=name, index=False)
        return "--data all.xlsx --sites"
    for name, rows in sites.items():
        path = Path(layout, f"{name}/rows.csv" if layout == "folders" else f"{name}.csv")
        path.parent.mkdir(parents=True, exist_ok=True)
        rows.to_csv(path, index=False)
    return f"--data {layout}" + " --sites" * (layout == "files")


@pytest.mark.parametrize("seed", [*range(10), *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(10, 80))])
def test_init_refuses_with_a_cause_or_writes_what_runs(seed):
    random, sites = np.random.default_rng(seed), {}
    for site in range(random.choice([2, 3, 12])):
        size = random.choice([1, 2, 4, 9, 30, 60] if site else [3, 40, 150, 900])
        rows = patients(random, size, random.choice([-3, 0, 3]))
        rows.loc[random.random(size) < random.choice([0, 0.1, 1]), "dose"] = np.nan
        sites[f"site{site}"] = rows.assign(person=100 * site + np.arange(size) // 3)
    flags = save(sites, ["column", "folders", "files", "sheets", "pooled"][seed % 5])
    task, people = random.choice(["--label state", "--target age"]), random.choice(["skip", "skip", "group"])
    written = run(f"init {flags} {task} --{people} person", may_fail=True)
    if written.returncode:
        assert re.search("min_count|test samples|fewer than two classes|training classes", written.stderr)
        return
    assert not re.search(r"warning.*(`(training|evaluation|tiers|model)\.|no effect)", run("check scenario.yml").stderr)
    run("sim scenario.yml --set training.rounds=2 --out run")


def test_folders_files_and_sheets_are_the_same_sites():
    random = np.random.default_rng(0)
    sites = {f"clinic_{site}": patients(random, 20) for site in (1, 2)}
    sites["clinic_1"]["sex"], sites["clinic_2"]["sex"] = ["female", "male"] * 10, ["F", "M"] * 10
    digests = set()
    for layout in "folders", "files", "sheets":
        run(f"init --force {save(sites, layout)} --label state")
        done = run("sim scenario.yml --set training.rounds=2 --json")
        assert "`F` occurs only at `clinic_2`, and `female`" in done.stderr
        digests.add(json.loads(done.stdout)["weight_digest"])
    run("deploy scenario.yml --local --set training.rounds=2 --out deployed")
    assert digests == {json.loads(Path("deployed/summary.json").read_text())["weight_digest"]}
    for data in "files", "files/*.csv", "all.xlsx":
        assert "add --sites" in run(f"init - --data {data} --label state").stderr


def test_a_site_of_one_row_trains_under_every_seed():
    random = np.random.default_rng(0)
    save({f"s{site}": patients(random, 1 if site else 50) for site in range(30)}, "column")
    dataset = "{name: table, train: all.csv, label: state, owner: home, validation: 0.3}"
    Path("s.yml").write_text(f"{{topology: flat(30), model: softmax, partition: natural, dataset: {dataset}}}")
    for seed in range(3):
        done = run(f"sim s.yml --set training.rounds=1 --seed {seed} --json")
        assert json.loads(done.stdout)["client_fits"] >= 30


def test_rows_in_blocks_of_a_class_are_split_at_random():
    kinds = np.repeat([0, 1, 2, 0, 3, 1, 4], 12)
    size = kinds + np.random.default_rng(0).normal(0, 0.1, len(kinds))
    pd.DataFrame({"size": size, "kind": kinds}).to_csv("t.csv", index=False)
    done = run("init - --data t.csv --label kind")
    assert "ordered" not in yaml.safe_load(done.stdout)["dataset"]
    assert "--data-option ordered=true" in done.stderr


def test_rows_without_a_site_get_the_mean_level():
    random = np.random.default_rng(0)
    save({name: patients(random, 50).assign(cost=cost) for name, cost in [("a", 1), ("b", 9)]}, "folders")
    dataset = "{name: table, target: cost, site_column: site}"
    Path("s.yml").write_text(f"{{topology: flat(2), model: linear, sites: folders, dataset: {dataset}}}")
    run("sim s.yml --out run")
    patients(random, 5).to_csv("new.csv", index=False)
    assert "mean level of all sites" in run("predict run new.csv --out none.csv").stderr
    for site in "ab":
        run(f"predict run new.csv --site {site} --out {site}.csv")
    none, a, b = (pd.read_csv(f"{name}.csv")["prediction"] for name in ("none", "a", "b"))
    np.testing.assert_allclose(none, (a + b) / 2, atol=1e-4)


@pytest.mark.parametrize("flags", ["", "--data-option class_weights=balanced", "--epsilon 8"])
def test_probabilities_have_the_true_rate_and_decisions_keep_the_weights(flags):
    random = np.random.default_rng(1)
    train, test = patients(random, 1200, -3), patients(random, 2000, -3)
    train.to_csv("train.csv", index=False)
    test.to_csv("test.csv", index=False)
    run(f"init --data train.csv --test test.csv --label state {flags}")
    assert "class_weights" in Path("scenario.yml").read_text()
    metrics = json.loads(run("sim scenario.yml --out run --json").stdout)["metrics"]
    run("predict run test.csv --out p.csv")
    ours = pd.read_csv("p.csv")
    assert ours["probability_ill"].mean() == pytest.approx(
        (pd.concat([train, test])["state"] == "ill").mean(), rel=0.25
    )
    assert (ours["prediction"] == test["state"]).mean() == pytest.approx(metrics["accuracy"])
    run("export run --format onnx --out exported")
    session = onnxruntime.InferenceSession("exported/model.onnx")
    classes, probabilities = session.run(None, {own.name: test[own.name].to_numpy() for own in session.get_inputs()})
    np.testing.assert_allclose(probabilities[:, 1], ours["probability_ill"], atol=1e-5)
    assert list(classes) == list(ours["prediction"])


def test_the_account_covers_arrays_and_plays():
    x, y = np.eye(8), np.arange(8) % 2
    np.savez("a.npz", x_train=x, y_train=y, x_test=x + 1, y_test=y, x_val=x)
    Path("play.txt").write_text("ANNA:\n" + "to and fro " * 40 + "\n\nBEN:\nyes\n")
    for model, dataset, words in [
        ("softmax", "npz(a.npz)", r"4 of 5 arrays.*test arrays +`x_test`, `y_test`.*`x_val`"),
        ("char_lstm", "{name: text, file: play.txt, window: 9}", "4 of speakers with too little text.*`BEN`"),
    ]:
        Path("s.yml").write_text(f"{{topology: flat(2), model: {model}, dataset: {dataset}}}")
        assert re.search(words, run("check s.yml").stdout, re.DOTALL)
