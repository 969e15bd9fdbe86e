"""Logs as loggers write them give the samples of their plain form."""

import json
import math
from pathlib import Path

import numpy as np
import pandas as pd
import pyarrow as pa
import pytest

import hcddl

pytestmark = pytest.mark.filterwarnings("ignore::hcddl.HcddlWarning")

TIMES = pd.date_range("2025-03-14", periods=600, freq="5min")
PLAIN = pd.DataFrame({"time": TIMES, "temp": np.round(20 + np.sin(np.arange(600) / 40), 1)})


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def train(path, *task, rounds=1):
    hcddl.command("init", "--force", "--data", path, *(task or ["--forecast", "temp", "--horizon", "1h"]))
    return hcddl.simulate("scenario.yml", set={"training.rounds": rounds})


def saved(frame, name="log.csv"):
    frame.to_csv(name, index=False)
    return name


def rotated():
    Path("logs").mkdir()
    saved(PLAIN[:200], "logs/log.csv.2.xz")
    Path("logs/log.csv.1.zst").write_bytes(pa.compress(PLAIN[200:400].to_csv(index=False).encode(), "zstd", True))
    saved(PLAIN[400:], "logs/log.csv")
    return "logs"


def with_thermostat():
    lines = [f"temp,{temp},{time}" for time, temp in PLAIN.itertuples(index=False)]
    lines += [f"climate.hall,heat,{time},21" for time in TIMES]
    Path("log.csv").write_text("\n".join(["entity_id,state,last_changed,temperature", *lines, ""]))
    return "log.csv"


@pytest.mark.parametrize(
    "write",
    [
        rotated,
        with_thermostat,
        lambda: saved(PLAIN.assign(temp=PLAIN.temp.astype(str) + "*C")),
        lambda: saved(PLAIN.assign(time=TIMES.strftime("%a %b %d %I:%M:%S %p CET %Y"))),
        lambda: saved(PLAIN.assign(time=TIMES.strftime("%m/%d/%Y, %I:%M %p").str.replace("PM", "p.m."))),
    ],
)
def test_a_form_trains_as_the_plain_log(write):
    assert train(write()).summary.weight_digest == train(saved(PLAIN)).summary.weight_digest


def test_a_percentage_is_forecast_as_it_was_logged():
    file = saved(PLAIN.assign(temp=PLAIN.temp.astype(str) + "%"))
    assert train(file).predict(file)["prediction"][-1].as_py() == pytest.approx(20, abs=2)


def test_an_hourly_history_is_used():
    times = pd.date_range("2025-01-01", periods=1000, freq="1h").append(
        pd.date_range("2025-02-11 16:00", periods=3000, freq="30s")
    )
    file = saved(pd.DataFrame({"time": times, "temp": np.sin(times.hour)}))
    assert train(file).predict(file).to_pandas().prediction[:1000].notna().sum() > 950


def test_a_clock_that_is_set_back_changes_no_earlier_prediction():
    run = train(saved(PLAIN))
    after_cut = pd.DataFrame({"time": TIMES[-10:-5] + pd.Timedelta("25s"), "temp": 25.0})
    before, whole = (run.predict(saved(one)).to_pandas() for one in (PLAIN, pd.concat([PLAIN, after_cut])))
    pd.testing.assert_frame_equal(whole[:600], before)


def test_folders_of_recordings_are_classes():
    def clip(size, phase):
        return pd.DataFrame({"ms": range(0, 400, 10), "x": [size * math.sin(at + phase) for at in range(40)]})

    for name, size in ("idle", 0.1), ("worn", 2):
        Path("clips", name).mkdir(parents=True)
        for number in range(8):
            saved(clip(size, number), f"clips/{name}/{number}.csv")
    run = train("clips", "--time", "ms", "--window", "20", rounds=8)
    assert [run.predict(saved(clip(size, 9)))["prediction"][-1].as_py() for size in (0.1, 2)] == ["idle", "worn"]
    assert json.loads((run.dir / "provenance.json").read_text())["account"]["samples"]["found"] == 16 * 21


def test_a_non_breaking_space_makes_no_second_site():
    table = PLAIN.assign(clinic=["St Mary", "St\u00a0Mary", "Town"] * 200, time=np.cos(np.arange(600)))
    assert train(saved(table), "--target", "temp", "--site", "clinic").summary.client_fits == 2
