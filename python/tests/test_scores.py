"""What `init` trains: the printed score holds for the saved model, which keeps the meaning of its inputs."""

import json
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from PIL import Image
from test_predict import assert_onnx_agrees, cli

import hcddl

pytestmark = pytest.mark.filterwarnings("ignore::hcddl.HcddlWarning")
QUICK = ["--threads=1", "--set=training.rounds=10", "--set=model.hidden=[16]"]


@pytest.fixture(autouse=True)
def in_a_new_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def random():
    return np.random.default_rng(0)


def train(frame, *flags, sets=()):
    frame.to_csv("train.csv", index=False)
    said = cli("init", "--data=train.csv", *flags)
    return said + cli("sim", "scenario.yml", "--out=run", *QUICK, *(f"--set={one}" for one in sets))


def predict(data, run="run"):
    return hcddl.Run(run).predict(data).to_pandas()


def summary(run="run"):
    return json.loads(Path(run, "summary.json").read_text())


def test_a_rare_class_is_found_alike_by_the_run_predict_and_onnx(random):
    frame = pd.DataFrame({"load": random.lognormal(size=3000), "part": [f"p{i}" for i in random.choice(150, 3000)]})
    frame["state"] = np.where(np.log(frame.load) + random.normal(size=3000) > 2, "broken", "fine")
    frame["note"] = [" ".join(random.choice(list("abcdefghijklmnop"), 6) + "Word") for _ in range(3000)]
    test = frame[2400:]
    test.to_csv("test.csv", index=False)
    said = train(frame[:2400], "--test=test.csv", "--label=state")
    assert all(key in Path("scenario.yml").read_text() for key in ["embedding", "words", "bins", "threshold"])
    assert "of `broken`; 95 %" in said
    found, broken = predict(test).prediction.to_numpy() == "broken", test.state.to_numpy() == "broken"
    assert found[broken].mean() > 0.5
    assert summary()["metrics"]["f1"] == pytest.approx(2 * (found & broken).sum() / (found.sum() + broken.sum()))
    assert_onnx_agrees(hcddl.Run("run").predict(test), test)


def test_a_useless_model_draws_warnings(random):
    frame = pd.DataFrame({"x": random.normal(size=400), "y": random.choice(["a", "b"], 400, p=[0.9, 0.1])})
    said = train(frame, "--label=y", sets=["dataset.class_weights=null", "training.optimizer.learning_rate=0.03"])
    assert "never predicts `b`" in said
    assert "no better than a constant" in said


def test_a_date_gives_cycles_and_a_glitch_flattens_nothing(random):
    frame = pd.DataFrame({"at": pd.date_range("2024-01-01", periods=1500, freq="h"), "heat": random.normal(size=1500)})
    frame["use"] = 2 * frame.heat + np.sin(frame["at"].dt.hour / 24 * 2 * np.pi)
    later = frame.assign(at=frame["at"] + pd.Timedelta(weeks=520))
    frame.loc[7, "heat"] = 1e9
    train(frame, "--target=use")
    assert np.mean((predict(later).prediction - later.use) ** 2) < 0.1 * later.use.var()
    assert "far outside" in cli("predict", "run", "train.csv", "--out=p.csv")


def test_codes_traces_and_markers_keep_their_meaning(random):
    frame = pd.DataFrame({"code": random.choice(["042", "0042"], 400), "rain": random.uniform(0, 9, 400).round(1)})
    frame["card"] = random.choice(["900000000000000001", "900000000000000002"], 400)
    frame["y"] = 10.0 * (frame.code == "042") + 5.0 * frame.card.str.endswith("1")
    frame["depth"] = np.where(np.arange(400) % 20 == 0, -9999, random.uniform(0, 9, 400))
    frame["rain"] = frame.rain.astype(str).where(np.arange(400) % 50 > 0, "T")
    said = train(frame, "--target=y", sets=["training.optimizer.learning_rate=0.03"])
    assert "-9999" in said
    assert "`rain` has other values" in said
    assert np.abs(predict("train.csv").prediction - frame.y).mean() < 1


def test_a_duration_has_one_meaning_in_every_unit(random):
    seconds = random.integers(1, 5000, 200)
    frame = pd.DataFrame({"wait": seconds.astype("timedelta64[s]"), "y": seconds / 100})
    frame.to_parquet("s.parquet")
    frame.astype({"wait": "timedelta64[ns]"}).to_parquet("ns.parquet")
    cli("init", "--data=s.parquet", "--target=y")
    cli("sim", "scenario.yml", "--out=run", *QUICK)
    np.testing.assert_allclose(predict("ns.parquet").prediction, predict("s.parquet").prediction, atol=1e-4)


def test_16_bit_images_keep_their_detail(random):
    for index in range(60):
        Path(f"scans/c{index % 2}").mkdir(parents=True, exist_ok=True)
        pixels = 1030 + 150 * (index % 2) + random.integers(0, 50, (8, 8))
        Image.fromarray(pixels.astype(np.uint16)).save(f"scans/c{index % 2}/{index}.png")
    cli("init", "--data=scans")
    cli("sim", "scenario.yml", "--out=run", "--set=model=softmax")
    assert set(predict("scans/c1").prediction) == {"c1"}
    assert summary()["accuracy"] == 1


def test_each_row_gets_its_own_prediction_and_identifier(random):
    frame = pd.DataFrame({"id": [f"r{i}" for i in range(200)], "x": random.uniform(0, 3, 200).round(2)})
    train(frame.assign(y=frame.x * 2), "--target=y")
    Path("gaps.csv").write_text("id,x\n007,1.5\n,\nTotal,2\n")
    assert predict("gaps.csv").id.tolist() == ["007", "", "Total"]
    Path("commas.csv").write_text("id;x\na;1,500\nb;2,5\n")
    assert "--data-option decimal=," in cli("predict", "run", "commas.csv", code=2)
    confirmed = hcddl.Run("run").predict("commas.csv", data_options={"decimal": ","})
    assert confirmed["prediction"][0].as_py() == predict("gaps.csv").prediction[0]


def test_new_categories_classes_and_columns_extend_a_model(random):
    frame = pd.DataFrame({"ward": random.choice(["north", "south"], 300), "age": random.normal(50, 9, 300)})
    frame["stay"] = frame.ward.map({"north": "long", "south": "short"})
    train(frame, "--label=stay")
    more = pd.concat([frame, frame[:90].assign(ward="east", stay="day", age=frame.age + 30)])
    more.assign(beds=random.normal(size=390)).iloc[:, ::-1].to_csv("train.csv", index=False)
    cli("sim", "--from=run", "--out=start", "--set=training.max_time=1ns")
    old, start = predict("train.csv"), predict("train.csv", "start")
    assert start.prediction.equals(old.prediction)
    np.testing.assert_allclose(start.probability_long, old.probability_long, atol=0.002)
    cli("deploy", "--from=run", "--local", "--out=next", "--set=training.optimizer.learning_rate=0.05")
    assert predict("train.csv", "next").prediction.tolist() == more.stay.tolist()


def test_a_column_names_the_sites(random):
    frame = pd.DataFrame({"clinic": random.choice(["bay", "hill"], 300), "x": random.normal(size=300)})
    train(frame.assign(y=frame.x > 0), "--label=y", "--site=clinic")
    assert sorted(site["name"] for site in summary()["evaluation"]["sites"]) == ["bay", "hill"]


def write_sites(random, scales, labels):
    for site, (scale, names) in enumerate(zip(scales, labels, strict=True)):
        Path(f"sites/s{site}").mkdir(parents=True)
        for part in "train", "test":
            x = random.normal(1000, 10, 80)
            rows = pd.DataFrame({"pressure": x * scale, "y": np.where(x > 1000, *names)})
            rows.to_csv(f"sites/s{site}/{part}.csv", index=False)
    return cli("init", "--data=sites", "--label=y")


def test_sites_that_disagree_are_named(random):
    said = write_sites(random, [1, 1, 100], [("yes", "no"), ("yes", "no"), ("Y", "N")])
    said += cli("sim", "scenario.yml", *QUICK)
    assert "`pressure` may have another unit at `s2`" in said
    assert "map it with `relabel`" in said


@pytest.mark.parametrize("command", [["sim"], ["deploy", "--local", "--set=deploy.data=push"]])
def test_peers_score_the_saved_model_and_their_own(random, command):
    write_sites(random, [1] * 4, [("a", "b")] * 3 + [("b", "a")])
    sets = ["topology=ring(4)", "tiers={}", "evaluation.own_models=true", "training.rounds=5"]
    cli(*command, "scenario.yml", "--out=run", *(f"--set={one}" for one in sets))

    def accuracy(model, site):
        said = cli("predict", model, f"sites/s{site}/test.csv", "--out=p.csv")
        return float(said.split("accuracy ")[1].split()[0])

    own = [accuracy(f"run/own_models/peer{site + 1}.safetensors", site) for site in range(4)]
    assert summary()["accuracy"] == pytest.approx(np.mean([accuracy("run", site) for site in range(4)]))
    assert summary()["metrics"]["own_accuracy"] == pytest.approx(np.mean(own))
