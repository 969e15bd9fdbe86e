"""The default models of logs on the weeks after training."""

from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from safetensors.numpy import load_file
from test_logs import cli, in_a_new_folder, predict, train  # noqa: F401

DAY, KNOWN = 48, 1000
FORECAST = "--forecast x --horizon 1h"
QUICK = "--set training.rounds=10"
STEPS = np.arange(3 * KNOWN)
WAVE = np.sin(STEPS * 2 * np.pi / DAY)


def noise(seed=0):
    return np.random.default_rng(seed).normal(0, 0.1, len(STEPS))


def write(**columns):
    frame = pd.DataFrame({"ts": pd.date_range("2025-03-01", periods=len(STEPS), freq="30min"), **columns})
    frame[:KNOWN].to_csv("logs/log.csv", index=False)
    frame.to_csv("all.csv", index=False)
    return frame


def later(more=""):
    return predict(f"all.csv {more}")[KNOWN:-2]


def test_a_forecast_survives_a_new_level_and_its_interval_follows_the_hour():
    truth = write(x=WAVE + noise() * np.where(WAVE > 0.8, 5, 1) + np.maximum(STEPS - KNOWN, 0) / 200).x.shift(-2)
    train(FORECAST, QUICK)
    found, frozen = later(), later("--data-option adapt=false")
    error, frozen_error = ((own.prediction - truth).abs().mean() for own in (found, frozen))
    assert error < truth.diff(2).abs().mean() < frozen_error
    inside = truth[found.index].between(found.lower, found.upper)
    assert 0.87 < inside.mean() < 0.93 and inside[WAVE[found.index + 2] > 0.8].mean() > 0.83


def test_the_newest_rows_reach_only_the_copy_that_predicts():
    weights = []
    for factor in (1, 2):
        write(x=WAVE * np.where(STEPS > 0.85 * KNOWN, factor, 1) + noise())
        assert train(FORECAST, out=f"run{factor}")["evaluation"]["is_refitted"]
        weights.append(load_file(f"run{factor}/model.safetensors"))
    assert all((weights[0][name] == weights[1][name]).all() == name.startswith("scored.") for name in weights[0])


def test_a_meter_is_forecast_by_its_increase_also_within_a_step():
    frame = write(x=np.cumsum(3 + 2 * np.sin(STEPS / 17) + noise()))
    train(FORECAST, QUICK)
    assert (later("--data-option adapt=false").prediction - frame.x.shift(-2)).abs().mean() < 0.7
    fine = frame[-100:].set_index("ts").resample("1min").interpolate().reset_index()
    fine.to_csv("fine.csv", index=False)
    assert (predict("fine.csv").prediction - fine.x.shift(-60)).abs().mean() < 0.7


@pytest.mark.parametrize("trouble", ["season", "glitches"])
def test_a_detector_finds_jumps_and_stays_quiet_between_them(trouble):
    x, jumps = WAVE + noise(), STEPS[KNOWN + 100 :: 300]
    if trouble == "season":
        x += np.maximum(STEPS - KNOWN, 0) / 2000
    else:
        x[50:KNOWN:200] = 3000
    x[jumps] += 3
    write(x=x, y=noise(1) - WAVE)
    assert ("glitch" in train("--anomalies", "")["said"]) == (trouble == "glitches")
    alarms = later().prediction
    assert alarms[jumps].all() and alarms.drop(np.add.outer(jumps, range(10)).ravel()).mean() < 0.05


def test_a_hung_sensor_is_named_but_a_meter_may_rest_at_zero():
    write(
        x=np.where(STEPS < 2000, 20 + noise(), 20).round(1), gas=np.where(STEPS < KNOWN, noise(1), 0).clip(0).round(1)
    )
    train("--anomalies", "")
    found = later()
    assert found.prediction.loc[1500:1999].mean() < 0.05 and (found["columns"].loc[2200:] == "x").all()


def test_the_report_has_dates_and_the_readings_of_alarms():
    write(x=np.where(STEPS == 19 * DAY, 7.5, noise().round(2)))
    train("--anomalies", "")
    cli("report run")
    page = next(Path("run").rglob("*.html")).read_text()
    assert ">2025-03-19<" in page and "2025-03-20 00:00:00" in page and "to 7.5)" in page


@pytest.mark.parametrize("setting", ["tiers.global.policy=fedper", "training.freeze=['*.bias']"])
def test_the_refit_of_init_gives_way_to_other_settings(setting):
    write(x=WAVE + noise())
    plain = train(FORECAST, f"--set training.rounds=2 --set {setting} --set model.refit=false", out="plain")
    done = cli(f"sim scenario.yml --out run --set training.rounds=2 --set {setting}")
    assert "`model.refit` has no effect" in done.stderr and plain["weight_digest"] in done.stdout
    assert later().prediction.notna().all()


@pytest.mark.parametrize("task", [FORECAST, "--anomalies"])
def test_predict_says_when_it_had_too_few_rows_to_adapt(task):
    write(x=WAVE + noise())[-DAY - 5 :].to_csv("few.csv", index=False)
    train(task)
    inputs = ["few.csv", "few.csv --data-option adapt=false", "all.csv"]
    assert ["to adapt" in cli(f"predict run {words}").stderr for words in inputs] == [True, False, False]


def test_predict_says_when_alarms_are_far_more_frequent_than_planned():
    write(x=noise() * np.where((STEPS > KNOWN) & (STEPS % DAY < 8), 30, 1))
    train("--anomalies", "")
    assert ["raise an alarm" in cli(f"predict run {name}").stderr for name in ["all.csv", "logs"]] == [True, False]


def test_a_run_says_when_its_initial_model_has_seen_the_test_rows():
    write(x=WAVE + noise())
    train(FORECAST)
    said = [cli(f"sim --from run --set model.refit={refit}").stderr for refit in ["false", "true"]]
    assert ["scores are too good" in text for text in said] == [True, False]
