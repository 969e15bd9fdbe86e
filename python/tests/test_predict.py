"""Predictions from raw input: against the run's own evaluation, and against onnxruntime."""

import csv
import json
import os
import shutil
import subprocess

import numpy as np
import onnxruntime
import pandas as pd
import pytest
from PIL import Image

import hcddl

onnxruntime.disable_telemetry_events()
pytestmark = pytest.mark.filterwarnings("ignore::hcddl.HcddlWarning")


@pytest.fixture(autouse=True)
def in_a_new_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def cli(*arguments, code=0):
    command = [os.environ.get("HCDDL_BIN", "hcddl"), *map(str, arguments)]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == code, done.stderr
    return done.stdout + done.stderr


def train(data, model="softmax", rounds=10, lr=0.1, **training):
    training = {"rounds": rounds, "batch": 8, "optimizer": {"lr": lr}, **training}
    scenario = {"topology": "flat(2)", "data": data, "model": model, "training": training}
    with open("scenario.yml", "w") as file:
        json.dump({**scenario, "tiers": {"global": {"policy": "fedavg"}}}, file)
    return hcddl.simulate("scenario.yml", out="run", threads=1)


def onnx(feed):
    cli("export", "run", "--format", "onnx")
    options = onnxruntime.SessionOptions()
    options.intra_op_num_threads = 1
    session = onnxruntime.InferenceSession("run/model.onnx", options, providers=["CPUExecutionProvider"])
    if isinstance(feed, pd.DataFrame):
        feed = {i.name: np.array(feed[i.name], str if "string" in i.type else float) for i in session.get_inputs()}
    return session.run(None, feed)


def assert_onnx_agrees(table, feed):
    classes, probabilities = onnx(feed)
    ours = table.to_pandas().filter(like="probability_").to_numpy()
    assert np.ptp(ours, axis=0).max() > 1e-3, "the predictions must depend on the input"
    np.testing.assert_allclose(probabilities.reshape(ours.shape), ours, rtol=0, atol=1e-4)
    assert classes.ravel().tolist() == [str(name) for name in table["prediction"].to_pylist()]


def tables(rows=200):
    random = np.random.default_rng(0)
    frame = pd.DataFrame({"mass": random.normal(4000, 500, rows), "prediction": random.normal(0, 1e-3, rows)})
    frame["island"] = random.choice(["North", "São", "a,b", None], rows)
    frame["tagged"] = random.choice(["yes", "no", None], rows)
    frame["seen"] = pd.Timestamp("2020-01-01") + pd.to_timedelta(random.integers(0, 900, rows), unit="D")
    frame["price"] = frame.mass / 100 + random.normal(0, 2, rows)
    frame["kind"] = np.where(frame.price + random.normal(0, 3, rows) > 40, "=big", "007")
    frame.loc[::7, "mass"] = np.nan
    frame.loc[[150, 151], "island"] = ["unheard of", "NORTH"]
    frame[:150].to_csv("train.csv", index=False)
    frame[150:].to_csv("test.csv", index=False)
    return frame[150:], {"name": "table", "train": "train.csv", "test": "test.csv"}


def with_days(frame):
    return frame.fillna({"island": "", "tagged": ""}).assign(seen=(frame.seen - pd.Timestamp(0)).dt.days)


def test_a_table_model_stands_alone():
    test, data = tables()
    run = train({**data, "label": "kind"}, {"name": "mlp", "hidden": [8]}, freeze=["linear1.bias"])
    table = run.predict("test.csv")
    assert np.mean(table["prediction"].to_pylist() == test.kind) == run.accuracy > 0.6
    assert run.predict(test.drop(columns="kind").iloc[:, ::-1]) == table
    assert_onnx_agrees(table, with_days(test))
    shutil.move("run/model.safetensors", "alone")
    os.remove("train.csv")
    assert f"accuracy {run.accuracy:.4f}" in cli("predict", "alone", "test.csv", "--out", "out.csv")
    with open("out.csv") as file:
        assert {row["prediction"] for row in csv.DictReader(file)} == {"'=big", "007"}
    assert "would overwrite" in cli("predict", "alone", "test.csv", "--out", "./test.csv", code=2)
    test.drop(columns="mass").to_csv("test.csv", index=False)
    assert "`mass`" in cli("predict", "alone", "test.csv", "--out", "out.csv", code=2)
    assert len(pd.read_csv("out.csv")) == len(test)


def test_regression_is_in_the_units_of_the_target():
    test, data = tables()
    values = train({**data, "target": "price"}, "linear", lr=0.02).predict(test)["prediction"].to_numpy()
    assert np.abs(values - test.price).mean() < 3
    np.testing.assert_allclose(onnx(with_days(test))[0].ravel(), values, rtol=0, atol=1e-4)


def numeric_run(model="softmax"):
    return train({**tables()[1], "name": "csv", "label": "kind", "skip": [0, 2, 3, 4], "standardise": True}, model)


def test_a_deployment_saves_the_model_file_of_its_simulation():
    run = numeric_run()
    cli("deploy", "scenario.yml", "--local", "--out", "real")
    for name in "model.safetensors", "names.json":
        assert (hcddl.Run("real").dir / name).read_bytes() == (run.dir / name).read_bytes()
    assert f"accuracy {run.accuracy:.4f}" in cli("predict", "real", "test.csv", "--out", "out.csv")


def test_older_newer_and_damaged_model_files():
    run = numeric_run()
    expected, path = run.predict("test.csv"), run.dir / "model.safetensors"
    saved = path.read_bytes()
    for old, new, message in [
        (rb"format\":2", rb"format\":9", "upgrade hcddl"),
        (rb"width\":2", rb"width\":3", "does not fit"),
        (b"softmax", b"unknown", "cannot build"),
        (b"F32", b"", "not a valid model file"),
    ]:
        path.write_bytes(saved.replace(old, new))
        assert message in cli("predict", path, "test.csv", code=2)
    path.write_bytes(saved.replace(b'"hcddl"', b'"other"'))
    with pytest.warns(hcddl.HcddlWarning, match="only weights"):
        assert run.predict("test.csv") == expected
    os.remove("train.csv")
    assert "needs the run's training data" in cli("predict", path, "test.csv", code=2)


def save(path, pixels, **options):
    os.makedirs(os.path.dirname(path), exist_ok=True)
    Image.fromarray(pixels).save(path, **options)


def images(folder, shape=(32, 32, 3), count=4):
    pixels = np.random.default_rng(len(folder)).integers(0, 256, (2, count, *shape), dtype=np.uint8)
    pixels[0] //= 3
    for kind, name in enumerate(["dark", "light"]):
        for index in range(count):
            save(f"{folder}/{name}/{index}.png", pixels[kind, index])
    return pixels.reshape(-1, *shape)


LAYERS = [
    {"name": "conv2d", "filters": 6, "kernel": 3, "stride": 2, "padding": 1, "groups": 3},
    "batch_norm",
    "tanh",
    {"name": "avg_pool", "size": 3, "stride": 1, "padding": 1},
    {"name": "residual", "layers": ["conv2d(4, 1)", "group_norm(2)"], "shortcut": ["conv2d(4, 1)"]},
    {"name": "max_pool", "size": 3, "stride": 2, "padding": 1},
    {"name": "batch_norm", "statistics": "batch"},
    "global_avg_pool",
    "layer_norm",
    "sigmoid",
    "dropout(0.1)",
    "linear(classes)",
    "log_softmax",
]


@pytest.mark.parametrize("model", ["lenet", "cnn", "fourier", {"name": "layers", "layers": LAYERS}])
def test_image_models(model):
    images("set/train", (32, 36, 3))
    pixels = images("set/test", (32, 36, 3))
    run = train(
        {"name": "folders", "directory": "set", "normalise": [[0.4, 0.5, 0.6], [0.2, 0.3, 0.4]]}, model, 3, 0.02
    )
    table = run.predict("set/test")
    truth = [table["probability_" + ("dark" if i < 4 else "light")][i].as_py() for i in range(8)]
    assert -np.log(truth).mean() == pytest.approx(run.loss, abs=1e-5)
    assert run.predict(pixels) == table.drop_columns("file")
    assert_onnx_agrees(table, {"pixels": pixels})
    with pytest.raises(hcddl.HcddlError, match="from 0 to 255"):
        run.predict(pixels / 255)


def test_images_are_read_as_a_viewer_shows_them_and_none_is_skipped_silently():
    upright = images("set", (4, 6, 3), 5)[-1]
    upright[0] = 255
    exif = Image.Exif()
    exif[0x0112] = 6
    save("set/light/rotated.jpg", np.rot90(upright), exif=exif)
    for stray in "loose.png", "dark/.hidden.png", "dark/more/a.png", "dark/a.bmp", "dark/._0.png":
        save(f"set/{stray}", upright)
    with pytest.warns(hcddl.HcddlWarning, match="4 files and folders that are not read"):
        run = train({"name": "folders", "directory": "set"})
    transparent = np.dstack([upright, np.full((4, 6), 255, np.uint8)])
    transparent[0] = 0
    save("new/plain.png", upright)
    save("new/rotated.png", np.rot90(upright), exif=exif)
    save("new/transparent.png", transparent)
    plain, *others = run.predict("new")["probability_dark"].to_pylist()
    assert others == pytest.approx([plain, plain])


@pytest.mark.parametrize("cell", ["gru", "lstm"])
def test_taggers(cell):
    tags = {"The": "DET", "dog": "NOUN", "runs": "VERB", "far": "ADV"}
    random = np.random.default_rng(0)
    with open("a.conllu", "w") as file:
        for length in random.integers(2, 5, 30):
            words = enumerate(random.choice(list(tags), length), 1)
            print(*(f"{i}\t{word}\t_\t{tags[word]}" + "\t_" * 6 for i, word in words), "", sep="\n", file=file)
    data = {"name": "conllu", "train": "a.conllu", "test": "a.conllu", "average": "tokens"}
    run = train(data, {"name": "gru_tagger", "cell": cell, "embedding": 4, "hidden": 6, "init": "normal(1)"})
    assert f"accuracy {run.accuracy:.4f}" in cli("predict", "run", "a.conllu", "--out", "out.csv")
    lines = ["The dog runs", "far THE cat"]
    assert_onnx_agrees(run.predict(lines), {"tokens": np.array([line.split() for line in lines])})


def test_the_next_character():
    with open("play.txt", "w") as file:
        file.write("A:\n" + "abc, " * 40)
    model = {"name": "char_lstm", "hidden": 6, "init": "normal(1)"}
    run = train({"name": "text", "file": "play.txt", "window": 3, "stride": 1}, model, lr=0.5)
    table = run.predict(["cc ab", "abc", "a?,"])
    assert table["prediction"].to_pylist()[:2] == ["c", ","]
    assert_onnx_agrees(table, {"tokens": np.array([list(" ab"), list("abc"), list("a?,")])})


def test_arrays():
    x = np.random.default_rng(0).normal(size=(60, 3)).astype(np.float32)
    y = x.argmax(axis=1)
    np.savez("set.npz", x_train=x[:40], y_train=y[:40], x_test=x[40:], y_test=y[40:])
    run = train({"name": "npz", "file": "set.npz"})
    table = run.predict("set.npz")
    assert np.mean(table["prediction"].to_numpy() == y[40:]) == run.accuracy
    pd.DataFrame(x[40:]).to_csv("x.csv", index=False)
    assert run.predict("x.csv") == run.predict(x[40:]) == table
    assert_onnx_agrees(table, {"values": x[40:]})
    with pytest.raises(hcddl.HcddlError, match="each with 3 values"):
        run.predict(x.T)


def test_a_pytorch_model_predicts_where_it_is_registered():
    import torch

    from hcddl.torch import model

    @model
    class Predicting(torch.nn.Sequential):
        def __init__(self, sizes=(2, 4)):
            super().__init__(torch.nn.Flatten(), torch.nn.Linear(*sizes).requires_grad_(False), torch.nn.Linear(4, 2))

    run = numeric_run("predicting")
    assert (
        np.mean(run.predict("test.csv")["prediction"].to_pylist() == tables()[0].kind.replace("007", "7"))
        == run.accuracy
    )
    assert "run.predict" in cli("predict", "run", "test.csv", code=2)
