"""Accuracy from `hcddl init` against scikit-learn on the same split: `python bench/own_data/accuracy.py PROGRAM DIR`.

DIR holds `penguins.csv` and `titanic.csv` of seaborn-data, and UCI Adult (Becker and Kohavi, 1996) without a header as
`adult-train.csv.gz` and `adult-test.csv.gz`. Fails if hcddl is more than 0.03 below scikit-learn.
"""

# pandas and scikit-learn ship without types.
# mypy: disable-error-code="import-untyped"

import json
import subprocess
import sys
import tempfile
from pathlib import Path

import pandas as pd
from sklearn.compose import make_column_selector, make_column_transformer
from sklearn.ensemble import HistGradientBoostingClassifier
from sklearn.impute import SimpleImputer
from sklearn.model_selection import train_test_split
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import OneHotEncoder, StandardScaler


def reference(train: pd.DataFrame, test: pd.DataFrame, label: str) -> float:
    """Imputation, scaling, one-hot encoding and gradient boosting."""
    columns = make_column_transformer(
        (make_pipeline(SimpleImputer(), StandardScaler()), make_column_selector(dtype_include="number")),
        (OneHotEncoder(handle_unknown="ignore", sparse_output=False), make_column_selector(dtype_exclude="number")),
    )
    model = make_pipeline(columns, HistGradientBoostingClassifier(random_state=0))
    model.fit(train.drop(columns=label), train[label])
    return float(model.score(test.drop(columns=label), test[label]))


def from_init(program: str, files: list[Path], label: str) -> float:
    """The accuracy of the untouched scenario."""
    with tempfile.TemporaryDirectory() as folder:
        data = ["--data", str(files[0]), "--test", str(files[1]), "--label", label]
        for command in (["init", *data], ["sim", "--json", "--out", f"{folder}/run"]):
            output = subprocess.check_output([program, *command, f"{folder}/scenario.yml"])
    return float(json.loads(output)["accuracy"])


def main(program: str, directory: str) -> None:
    """Compares five splits of the small tables, and the official split of Adult."""
    results = {}
    for name, label in (("penguins", "species"), ("titanic", "survived")):
        # `alive` is the label in words.
        frame = pd.read_csv(Path(directory, f"{name}.csv")).drop(columns="alive", errors="ignore")
        for seed in range(5):
            train, test = train_test_split(frame, test_size=0.2, stratify=frame[label], random_state=seed)
            with tempfile.TemporaryDirectory() as folder:
                files = [Path(folder, "train.csv"), Path(folder, "test.csv")]
                train.to_csv(files[0], index=False)
                test.to_csv(files[1], index=False)
                results[f"{name}, split {seed}"] = from_init(program, files, label), reference(train, test, label)
    files = [Path(directory, f"adult-{part}.csv.gz") for part in ("train", "test")]
    train, test = (pd.read_csv(file, header=None, skipinitialspace=True).rename(columns=str) for file in files)
    test["14"] = test["14"].str.rstrip(".")
    results["adult"] = from_init(program, files, "14"), reference(train, test, "14")
    for name, (ours, theirs) in results.items():
        print(f"{name:20} hcddl {ours:.3f}  scikit-learn {theirs:.3f}")
    if any(ours < theirs - 0.03 for ours, theirs in results.values()):
        sys.exit("hcddl is more than 0.03 below scikit-learn")


if __name__ == "__main__":
    main(*sys.argv[1:])
