"""Sensor logs: as they lie on a device, against onnxruntime, and the new layers against PyTorch."""

import gzip
import io
import itertools
import json
import os
import subprocess
import time
from pathlib import Path

import numpy as np
import onnxruntime
import pandas as pd
import pytest
import torch
from safetensors.numpy import load_file
from sklearn.metrics import roc_auc_score

onnxruntime.disable_telemetry_events()
PROGRAM = os.environ.get("HCDDL_BIN", "hcddl")
FORECAST = "--forecast temp --horizon 30min"
SHORT = "--set training.rounds=2"


@pytest.fixture(autouse=True)
def in_a_new_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    os.mkdir("logs")


def cli(words, *more, works=True, text=None):
    done = subprocess.run([PROGRAM, *words.split(), *more], input=text, capture_output=True, text=True, check=False)
    assert (done.returncode == 0) == works and "panicked" not in done.stderr, done.stderr
    return done


def train(task, words=SHORT, *more, data="logs", out="run"):
    said = cli(f"init --force --data {data} {task}").stderr
    return json.loads(cli(f"sim scenario.yml --threads 1 --json --out {out} {words}", *more).stdout) | {"said": said}


def predict(words, **options):
    return pd.read_csv(io.StringIO(cli(f"predict run {words}", **options).stdout))


def room(rows=1000, seed=0, start="2024-05-01"):
    random, ts = np.random.default_rng(seed), pd.date_range(start, periods=rows, freq="10min")
    temp = 20 + 5 * seed + 3 * np.sin(np.arange(rows) * 2 * np.pi / 144) + random.normal(0, 0.1, rows)
    hum = 90 - 2 * temp + random.normal(0, 0.3, rows)
    return pd.DataFrame({"ts": ts, "temp": temp.round(2), "hum": hum.round(2)})


def save(frame, name="log.csv", **options):
    Path("logs", name).parent.mkdir(exist_ok=True, parents=True)
    frame.to_csv(f"logs/{name}", index=False, **options)


def seconds(frame):
    return (frame.ts - pd.Timestamp(0)) // pd.Timedelta("1s")


def rotated(frame):
    save(frame[:300], "log.csv.10.gz")
    save(frame[300:600], "log.csv.2", header=False)
    save(frame[590:], "log.csv.1")
    save(frame[:0])


def by_day(frame, name, **options):
    for day, rows in frame.groupby(frame.ts.dt.date):
        save(rows, day.strftime(name), **options)


def influx(frame):
    tables = []
    for number, name in enumerate(["temp", "hum"]):
        own = {"": "", "result": "_result", "table": number, "_time": frame.ts, "_value": frame[name], "_field": name}
        text = pd.DataFrame(own).to_csv(index=False, date_format="%FT%TZ")
        tables.append("#group,false,false,false,false,true\n#datatype,string,long,dateTime,double,string\n" + text)
    Path("logs/query.csv").write_text("\n".join(tables))


def home_assistant(frame):
    long = frame.melt("ts", var_name="entity_id", value_name="state").rename(columns={"ts": "last_changed"})
    save(long[["entity_id", "state", "last_changed"]], date_format="%FT%T.000Z")


def damaged(frame):
    lines = frame.assign(ts=seconds(frame)).to_csv(index=False).splitlines(True)
    lines[400:400] = [",,\n" * 30, "171" + lines[7], "1714600000,2\n", "17146,2" + lines[7], "12,99,99\n", "\0" * 50]
    Path("logs/log.csv").write_text("".join(lines) + '"17')


WAYS = {
    "a file a day": lambda frame: by_day(frame, "room_%d-%b-%Y.csv.gz"),
    "a folder a day": lambda frame: by_day(frame, "%Y/%m/%d/log.csv", sep=";", decimal=","),
    "rotated": rotated,
    "newest first": lambda frame: save(frame[::-1]),
    "shuffled with duplicates": lambda frame: save(pd.concat([frame, frame[:50]]).sample(frac=1, random_state=1)),
    "jitter": lambda frame: save(frame.assign(ts=seconds(frame) + np.arange(len(frame)) % 5 - 2.25)),
    "nanoseconds": lambda frame: save(frame.assign(ts=seconds(frame) * 10**9)),
    "milliseconds in JSON": lambda frame: frame.assign(ts=seconds(frame) * 1000).to_json(
        "logs/log.jsonl", orient="records", lines=True
    ),
    "date and time": lambda frame: save(frame.assign(Date=frame.ts.dt.date, Time=frame.ts.dt.time).drop(columns="ts")),
    "offsets": lambda frame: save(frame.assign(ts=frame.ts.dt.tz_localize("UTC").dt.tz_convert("+05:30"))),
    "Parquet parts": lambda frame: frame.assign(day=frame.ts.dt.date).to_parquet(
        "logs", partition_cols=["day"], compression="brotli"
    ),
    "month first": lambda frame: save(frame, date_format="%m/%d/%Y %I:%M %p"),
    "InfluxDB": influx,
    "Home Assistant": home_assistant,
    "damaged": damaged,
}


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.slow
def test_the_way_of_saving_changes_no_bit(way):
    room().to_csv("plain.csv", index=False)
    WAYS[way](room())
    plain, other = train(FORECAST, data="plain.csv", out="plain"), train(FORECAST)
    assert (other["weight_digest"], other["metrics"]) == (plain["weight_digest"], plain["metrics"])
    expected = pd.read_csv(io.StringIO(cli("predict plain plain.csv").stdout))
    assert set(predict("logs").prediction.dropna()) >= set(expected.prediction.dropna())
    assert ("1970" in other["said"] and "torn" in other["said"]) == (way == "damaged")


@pytest.mark.slow
def test_forecasts_beat_the_naive_ones_and_report_them_truly():
    frame = room(3000)
    save(frame)
    scores = train(FORECAST, "--set model.refit=false")["metrics"]
    frame[2400:].to_csv("test.csv", index=False)
    found, truth = predict("test.csv").set_axis(frame.index[2400:])[24:-3], frame.temp.shift(-3)[2424:-3]
    assert scores["mae"] == pytest.approx((found.prediction - truth).abs().mean(), rel=1e-4)
    assert scores["mae_yesterday"] == pytest.approx((frame.temp.shift(141) - truth).abs().mean(), rel=1e-4)
    assert scores["mae"] < 0.85 * min(scores["mae_yesterday"], scores["mae_no_change"])
    assert 0.85 < truth.between(found.lower, found.upper).mean() < 0.95
    cli("report run")
    assert "same time yesterday" in next(Path("run").rglob("*.html")).read_text()


def test_anomalies_are_found_and_name_their_column():
    for site in range(3):
        frame = room(3000, site).assign(fault=0)
        frame.loc[2600:2650, ["hum", "fault"]] += [3, 1]
        save(frame, f"pi{site}/log.csv")
    summary = train("--anomalies --label fault", "")
    found, truth = predict("logs/pi2/log.csv")[2409:], frame.fault[2409:]
    assert roc_auc_score(truth, found.score) > 0.98
    # A run's scores adapt from the first test row on.
    area = roc_auc_score(truth, predict("- --site pi2", text=frame[2400:].to_csv(index=False)).score[9:])
    assert summary["metrics"]["site_auroc[pi2]"] == pytest.approx(area, abs=2e-3)
    assert found.prediction.loc[2670:].mean() < 0.05 and found.prediction[truth == 1].mean() > 0.9
    assert found["columns"].loc[2605:2650].str.startswith("hum").all()
    assert (
        "`pi2`, which its first readings" in cli("predict run - --follow", text=frame[:20].to_csv(index=False)).stderr
    )
    assert "unknown site" in cli("predict run logs/pi2 --site pi3", works=False).stderr


def test_classes_that_were_recorded_one_after_another_are_all_learned():
    millis, hertz = np.arange(3000) * 20, np.repeat([1, 3, 6], 1000)
    save(pd.DataFrame({"millis": millis, "x": np.sin(millis * hertz / 159).round(3), "activity": hertz}))
    summary = train("--time millis --label activity --window 1s", "--set training.rounds=10")
    assert summary["accuracy"] > 0.95 and "the end of each is held out" in summary["said"]
    assert np.sum(summary["evaluation"]["confusion_matrix"], axis=1).tolist() == [200 - 49] * 3


def test_no_window_spans_a_gap_a_device_or_a_change_of_the_clock():
    frame = room(start="2024-10-26")
    frame.loc[162:, "ts"] -= pd.Timedelta("1h")
    frame.loc[500:519, "ts"] = pd.date_range("1970-01-01", periods=20, freq="10min")
    both = pd.concat([frame.assign(device="a"), frame.assign(device="b", temp=frame.temp + 9)]).sort_index(
        kind="stable"
    )
    save(both)
    assert "daylight saving" in train(f"{FORECAST} --window 5")["said"]
    found = predict("logs/log.csv")
    own = found[found.device == "a"].reset_index()
    assert own.index[own.prediction.isna()].tolist() == [*range(4), *range(162, 166), *range(500, 524)]
    assert found.equals(predict("- --follow", text=both.to_csv(index=False, header=False)))
    assert own.prediction.equals(
        predict("-", text=frame.to_json(orient="records", lines=True, date_format="iso")).prediction
    )
    # 994 times, of which 974 are set and 195 held out; 6 more rows repeat an hour. A window and its horizon lose 7 rows.
    assert f"{2 * (195 - 7)} windows" in cli("check scenario.yml").stdout


def test_a_stream_is_answered_line_by_line():
    save(room())
    train(f"{FORECAST} --window 2")
    rows = room(9).assign(hum=None).to_csv(index=False, header=False)
    done = cli("predict run - --follow", text="3,5\n" + rows)
    assert len(done.stdout.splitlines()) == 11 and done.stderr.count("`hum` has no reading") == 1
    Path("torn.csv").write_text(rows + "2024-05-0\n" + rows.splitlines(True)[-1])
    done = cli("predict run torn.csv --data-option bad_lines=0.1")
    assert len(done.stdout.splitlines()) == 12 and "repeat the time" in done.stderr
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
    with subprocess.Popen(["timeout", "60", PROGRAM, "predict", "run", "-", "--follow"], **pipes) as follower:
        lines = room(4).to_csv(index=False, header=False).splitlines()
        for line, is_answered in [
            (lines[0], False),
            (lines[1], True),
            ("2024-0", False),
            (lines[0], False),
            (lines[2], True),
        ]:
            print(line, file=follower.stdin, flush=True)
            while (answer := follower.stdout.readline()).startswith("prediction"):
                pass
            assert answer and answer.startswith(",") != is_answered
        follower.stdout.close()
        print(lines[3], file=follower.stdin, flush=True)
        assert follower.wait() == 0


def test_what_would_give_a_false_figure_is_refused():
    def refusal(words, *more):
        return cli(words, *more, works=False).stderr

    for site in range(2):
        save(room(seed=site), f"pi{site}.csv")
    assert "cover the same period" in refusal(f"init --data logs {FORECAST}")
    pd.concat([room(), room(seed=1)]).to_csv("mixed.csv", index=False)
    assert "the time of another row" in refusal(f"init --data mixed.csv {FORECAST}")
    assert "whole steps of 10min" in refusal("init --data logs/pi0.csv --forecast temp --horizon 15s")
    assert "longest stretch" in refusal(f"init --data logs/pi0.csv {FORECAST} --window 30d")
    for site in range(2):
        save(room(seed=site), f"sites/pi{site}/log.csv")
    for data in ["logs/sites", "logs/pi0.csv"]:
        cli(f"init --force --data {data} {FORECAST}")
        for privacy in [
            "training.privacy={clip: 1, noise: 1}",
            "tiers.global.aggregator={name: dp_fedavg, clip: 1, noise_multiplier: 1}",
        ]:
            assert "overlapping windows" in refusal("check scenario.yml --set", privacy)
    assert "overlap" in refusal("check scenario.yml --set", "partition={name: iid, test_share: 0.2}")


def test_the_runs_of_a_study_share_the_rows_of_a_growing_log():
    lines = room(20_000).to_csv(index=False).splitlines(True)
    Path("logs/log.csv").write_text("".join(lines[:2000]))
    scenario = {"topology": "flat(2)", "model": "linear", "training": {"rounds": 1}}
    scenario["dataset"] = {"name": "table", "train": "logs", "time": "ts", "forecast": "temp", "horizon": 3}
    # Each level loads the log anew, and the coverage changes no weight.
    levels = {f"c{tenths}": {"dataset.coverage": tenths / 10} for tenths in range(1, 10)}
    seeds = {"data": 1, "init": 1, "interleaving": 1}
    Path("s.yml").write_text(json.dumps({"study": "s", "scenario": scenario, "axes": {"c": levels}, "seeds": seeds}))
    with subprocess.Popen([PROGRAM, "study", "s.yml", "--out=study"]) as study, open("logs/log.csv", "a") as log:
        for line in itertools.takewhile(lambda _: study.poll() is None, lines[2000:]):
            print(line, end="", file=log, flush=True)
            time.sleep(0.002)
    assert pd.read_csv("study/runs.csv").weight_digest.value_counts().tolist() == [9]


def test_a_plain_table_skips_few_torn_lines_and_replays_after_a_rotation():
    lines = room().assign(warm=lambda frame: frame.temp > 20).to_csv(index=False).splitlines(True)
    lines[50], lines[90] = lines[50][:22], lines[90][:6]
    Path("logs/log.csv").write_text("".join(lines))
    assert "torn or damaged lines are skipped (row 51)" in train("--label warm --time ts")["said"]
    assert np.flatnonzero(predict("logs/log.csv").prediction.isna()).tolist() == [49]
    assert "bad_lines" in cli("check scenario.yml --set dataset.bad_lines=0", works=False).stderr
    Path("logs/log.csv.1.gz").write_bytes(gzip.compress("".join(lines + lines[1:9]).encode()))
    Path("logs/log.csv").write_text("".join(lines[:40]))
    cli("replay run")
    os.remove("logs/log.csv.1.gz")
    assert "changed" in cli("replay run", works=False).stderr


@pytest.mark.parametrize(
    ("task", "model"),
    [
        (f"{FORECAST} --forecast hum --data-option scaling=site", None),
        (FORECAST, "[gru(5), last_step, linear(classes)]"),
        ("--anomalies", None),
        ("--label fan --window 1h", None),
        ("--label fan --window 1h", "['conv1d(4, 3, 2, 1)', batch_norm, 'lstm(3, 2)', linear(classes)]"),
    ],
)
def test_onnxruntime_agrees(task, model):
    for site in range(2):
        frame = room(seed=site).assign(fan=np.where(np.arange(1000) % 30 < 12, "on", "off"))
        save(frame, f"pi{site}/log.csv")
    train(task, SHORT, *([f"--set=model={{name: layers, layers: {model}}}"] if model else []))
    assert ("sees one window" in cli("export run --format onnx").stderr) == ("--label" not in task)
    session = onnxruntime.InferenceSession("run/model.onnx", providers=["CPUExecutionProvider"])
    window, frame["ts"] = session.get_inputs()[0].shape[1], seconds(frame) / 86400
    feed = {name: np.lib.stride_tricks.sliding_window_view(frame[name].to_numpy(), window).copy() for name in frame}
    feed["site"] = np.full(1001 - window, "pi1")
    ours = predict("logs/pi1/log.csv --data-option adapt=false")[window - 1 :]
    for output, found in zip(
        session.get_outputs(), session.run(None, {i.name: feed[i.name] for i in session.get_inputs()})
    ):
        expected = ours.filter(like=output.name[:10]).to_numpy().reshape(found.shape)
        if found.dtype.kind == "f":
            assert np.ptp(expected) > 1e-3
            np.testing.assert_allclose(found, expected, atol=1e-4)
        else:
            assert (found == expected).all()


def one_step(dataset, model):
    """The weights after two plain steps on all samples, and the gradient of the third."""
    training = {"batch_size": 5000, "local": {"steps": 1}, "optimizer": {"learning_rate": 0.25}}
    scenario = {"topology": "flat(1)", "dataset": dataset, "model": model, "training": training}
    Path("s.yml").write_text(json.dumps(scenario | {"tiers": {"global": {"policy": "fedavg"}}}))
    for rounds in (2, 3):
        cli(f"sim s.yml --out {rounds} --set training.rounds={rounds}")
    before, after = (load_file(f"{rounds}/model.safetensors") for rounds in (2, 3))
    weights = {name: torch.tensor(values, requires_grad=True) for name, values in before.items()}
    return weights, {name: 4 * (before[name] - after[name]) for name in before}


def assert_gradients(loss, weights, ours):
    loss.backward()
    for name, weight in weights.items():
        assert weight.grad.abs().max() > 1e-5, name
        np.testing.assert_allclose(ours[name], weight.grad, atol=1e-6, rtol=1e-4, err_msg=name)


@pytest.mark.parametrize("cell", ["gru", "lstm"])
def test_gradients_along_a_window_equal_pytorchs(cell):
    x, y = np.random.default_rng(0).normal(size=(40, 31, 3)).astype("f4"), np.arange(40) % 3
    np.savez("w.npz", x_train=x, y_train=y, x_test=x, y_test=y)
    layers = [
        f"{cell}(6)",
        "conv1d(17, 5, 1, 2)",
        "relu",
        "conv1d(5, 3, 2)",
        f"{cell}(4)",
        "last_step",
        "linear(classes)",
    ]
    w, ours = one_step({"name": "npz", "file": "w.npz"}, {"name": "layers", "layers": layers})

    def recur(number, steps, hidden):
        module = getattr(torch.nn, cell.upper())(steps.shape[2], hidden, batch_first=True)
        return torch.func.functional_call(
            module, {name: w[f"{cell}{number}.{name}"].t() for name in module.state_dict()}, steps
        )[0]

    out = torch.conv1d(recur(1, torch.tensor(x), 6).mT, w["conv1.weight"], w["conv1.bias"], padding=2).relu()
    out = recur(2, torch.conv1d(out, w["conv2.weight"], w["conv2.bias"], stride=2).mT, 4)[:, -1]
    assert_gradients(
        torch.nn.functional.cross_entropy(out @ w["linear1.weight"] + w["linear1.bias"], torch.tensor(y)), w, ours
    )


@pytest.mark.parametrize("model", ["mahalanobis", {"name": "forecaster", "l1": 0.01}])
def test_gradients_of_the_default_models_equal_pytorchs(model):
    rows = np.random.default_rng(0).normal(size=(51, 6)).astype("f4")
    pd.DataFrame(rows, columns=list("abcxyz")).to_csv("t.csv", index=False)
    w, ours = one_step(
        {"name": "table", "train": "t.csv", "test": "t.csv", "target": list("xyz"), "standardise": False}, model
    )
    x, y = torch.tensor(rows).split(3, dim=1)
    if model == "mahalanobis":
        logs = 3 * w["whitening1.diagonal"].tanh()
        lower = torch.eye(3).index_put(tuple(torch.tril_indices(3, 3, -1)), w["whitening1.lower"])
        loss = (x - (x - w["whitening1.mean"]) @ lower * (logs - logs.mean()).exp() @ lower.T - y).square()
    else:
        b1, w1, b2, w2, b3, w3 = (w[name] for name in sorted(w, key=lambda name: ("shortcut" in name, name)))
        loss = ((x @ w1 + b1).relu() @ w2 + b2 + x @ w3 + b3 - y).abs() + 0.01 * sum(
            w.abs().sum() for w in (w1, w2, w3)
        )
    assert_gradients(loss.mean(), w, ours)


def test_a_model_of_the_user_keeps_a_name_that_became_built_in():
    import hcddl.torch

    @hcddl.torch.model
    def forecaster():
        return torch.nn.Sequential(torch.nn.Flatten(), torch.nn.Linear(64, 10))

    try:
        run = hcddl.simulate({"topology": "flat(2)", "model": "forecaster", "training": {"rounds": 1}}, threads=1)
        assert run.state_dict()["1.weight"].shape == (10, 64)
    finally:
        hcddl._hcddl.forget("models", "forecaster")
