"""Users' labels stay text in every table of results."""

import csv
import json

import pyarrow.parquet
import pytest

import hcddl


@pytest.mark.filterwarnings("ignore:.*chance level")
def test_labels_are_neither_numbers_nor_formulas(tmp_path, program):
    formulas = ["=1+1", "'=1+1", "@home", "-x"]
    axes = {
        "release": {"2.1": {"training.batch": 4}, "2.10": {"training.batch": 8}},
        "+length": {label: {"training.rounds": i + 1} for i, label in enumerate(formulas)},
        "training.clip_norm": [0.5],
    }
    (tmp_path / "s.yml").write_text("{topology: flat(1), model: softmax, data: {name: digits, limit_test: 10}}")
    seeds = {"data": 1, "init": 1, "interleaving": 1}
    (tmp_path / "study.yml").write_text(json.dumps({"scenario": "s.yml", "axes": axes, "seeds": seeds}))
    study = hcddl.study(tmp_path / "study.yml", out=tmp_path / "out")
    study.report()
    program("export", study.dir, "--format", "parquet")
    for table in (study.runs, pyarrow.parquet.ParquetFile(study.dir / "runs.parquet").read()):
        assert {name: set(table[name].to_pylist()) for name in axes} == {
            name: set(levels) for name, levels in axes.items()
        }
    for path in study.dir.rglob("*.csv"):
        cells = [cell for row in csv.reader(path.read_text().splitlines()) for cell in row]
        assert not [cell for cell in cells if cell.startswith(("=", "+", "@", "-x"))], path
