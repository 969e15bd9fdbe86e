"""Tables and images as other libraries write them, through `hcddl init`."""

import json
from decimal import Decimal

import numpy as np
import pandas as pd
import pytest
from matplotlib.image import imsave


@pytest.fixture
def train(program, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def run(*arguments):
        program("init", "--force", "--data", *arguments)
        return json.loads(program("sim", "scenario.yml", "--json", "--set", "training.rounds=3"))

    return run


@pytest.fixture
def frame():
    random, rows = np.random.default_rng(0), 1100
    mass = random.normal(4000, 500, rows).round(2)
    columns = {
        "mass": np.where(np.arange(rows) % 50 == 1, np.nan, mass),
        "eggs": random.integers(-3, 9, rows).astype("int16"),
        "island": random.choice(["Île, nord", 'the "rock"', None], rows),
        "ringed": random.random(rows) < 0.3,
        "seen": pd.Timestamp("2020-01-01") + pd.to_timedelta(random.integers(0, 4000, rows) * 6, unit="h"),
        "size": np.where(mass > 4000, "large", "small"),
    }
    return pd.DataFrame(columns)


@pytest.mark.slow
def test_every_format_trains_the_same_model(train, frame, tmp_path):
    frame.to_csv("t.csv", index=False)
    frame.to_csv("t.csv.gz", sep=";", decimal=",", date_format="%d.%m.%Y %H:%M", encoding="cp1252")
    frame.to_csv("t.txt", sep="\t", encoding="utf-16", na_rep="NA", date_format="%m/%d/%Y %I:%M %p")
    frame.to_json("t.jsonl", orient="records", lines=True, date_format="iso")
    frame.to_json("t.json", orient="records", date_format="iso")
    frame.astype({"island": "category", "seen": "datetime64[ns]"}).to_parquet("t.parquet")
    decimals = frame.assign(eggs=[Decimal(f"{eggs}.00") for eggs in frame["eggs"]])
    decimals.to_parquet("t.pq", compression="zstd", row_group_size=300, use_deprecated_int96_timestamps=True)
    with pd.ExcelWriter("t.xlsx") as book:
        pd.DataFrame({"notes": ["see the next sheet"]}).to_excel(book, sheet_name="About")
        frame.to_excel(book, sheet_name="Birds", startrow=2, startcol=1, index=False)
        book.sheets["Birds"]["A1"] = "Survey"
    runs = {path.name: train(path.name, "--label", "size") for path in sorted(tmp_path.glob("t.*"))}
    digests = {name: run["weight_digest"] for name, run in runs.items()}
    assert digests == dict.fromkeys(runs, digests["t.csv"])
    assert runs["t.csv"]["accuracy"] > 0.85


def test_a_large_target_is_learned(train, frame):
    frame.assign(price=1e6 + 5e4 * frame["eggs"]).to_csv("t.csv")
    assert train("t.csv", "--target", "price")["loss"] < 0.1


@pytest.mark.parametrize("folders", [["."], ["train", "test"], ["north", "south"]])
def test_images_of_different_sizes_are_learned(train, tmp_path, folders):
    random = np.random.default_rng(0)
    for folder in folders:
        for number in range(20):
            path = tmp_path / "images" / folder / ["red", "green"][number % 2] / f"{number}.png"
            path.parent.mkdir(parents=True, exist_ok=True)
            pixels = random.random((8 + number, 12, 3)) / 2
            pixels[..., number % 2] += 0.5
            imsave(path, pixels)
    assert train("images")["accuracy"] == 1
    assert ("sites: images" in (tmp_path / "scenario.yml").read_text()) == ("north" in folders)
