"""What a detector finds and says that it finds, and the kinds of column that only logs have."""

import json
import re
from pathlib import Path

import numpy as np
import pandas as pd
import pytest
from test_later_rows import DAY, KNOWN, QUICK, STEPS, WAVE, later, noise, write
from test_logs import cli, in_a_new_folder, predict, room, save, train  # noqa: F401


def trial():
    result = json.loads(Path("run/summary.json").read_text())["result"]
    assert "planted faults" in result["text"] and "loss" not in result["text"]
    return {(own["kind"], own["size"]): own["found"] / own["planted"] for own in result["trial"]["faults"]}


def test_the_trial_admits_what_the_detector_misses():
    x = noise()
    write(x=x)
    cli("init --data logs --anomalies")
    assert re.search("unusual hour .* none planted", cli("sim scenario.yml --out run").stdout)
    printed, starts = trial(), STEPS[KNOWN + 20 : -20 : 50]
    assert printed["spike", 3] < 0.7 < printed["spike", 6] and ("unusual hour", None) not in printed
    clean = later().prediction
    for size in (3, 6):
        write(x=x + np.isin(STEPS, starts) * size * x.std())
        is_new = later().prediction > clean
        assert abs(np.mean([is_new.loc[at : at + 9].any() for at in starts]) - printed["spike", size]) < 0.3


def test_a_tap_at_night_is_found_although_days_are_busier():
    x = np.where(STEPS % DAY > 14, 30 * abs(noise()), 0) + abs(noise(1)) / 10
    nights = np.add.outer(np.array([30, 40, 50]) * DAY, range(4, 10))
    x[nights] += 2
    write(x=x)
    train("--anomalies", "")
    alarms = later().prediction
    assert all(alarms[night].any() for night in nights) and alarms.mean() < 0.05


def test_the_alarm_of_a_moved_sensor_ends():
    write(x=WAVE + noise() + 40 * (STEPS >= 1500), y=noise(1) - WAVE)
    train("--anomalies", "")
    alarms = later().prediction
    assert alarms.loc[1500:1600].mean() > 0.9 and alarms.loc[2300:].mean() < 0.05


def test_a_meter_that_reads_zero_does_not_blind_the_detector():
    use = 1 + noise()
    use[2000:2010] += 3
    write(x=np.where(np.isin(STEPS, [100, 300, 500, 1500]), 0, 500 + np.cumsum(use)))
    assert "running total" in train("--anomalies", "")["said"]
    alarms = later().prediction
    assert alarms.loc[2000:2010].any() and alarms.mean() < 0.05


def test_a_log_of_changes_is_scored_against_the_values_that_hold():
    random = np.random.default_rng(0)
    state = pd.Series(np.cumsum(random.choice([-1, 1], len(STEPS)) * (random.random(len(STEPS)) < 0.6)))
    ts = pd.date_range("2025-03-01", periods=len(STEPS), freq="10min", tz="UTC")
    state[STEPS % 200 > 100] = np.nan
    state = state.ffill()
    save(pd.DataFrame({"entity_id": "sensor.x", "state": state, "last_changed": ts})[state.diff() != 0])
    printed = train("--forecast sensor.x --horizon 1h", QUICK)["metrics"]["mae_no_change"]
    errors = (state.shift(-6) - state).abs()[state.diff() != 0]
    assert printed == pytest.approx(errors[-len(errors) // 5 :].mean(), rel=0.08)
    assert "each value holds" in cli("check scenario.yml").stdout


def test_an_attribute_of_home_assistant_is_forecast_for_one_entity():
    rooms = {"climate.hall": room(), "climate.loft": room(seed=2)}
    frames = [
        pd.DataFrame({"entity_id": name, "state": "heat", "last_changed": own.ts, "current_temperature": own.temp})
        for name, own in rooms.items()
    ]
    save(pd.concat(frames))
    assert "climate.loft" in cli("init --data logs --forecast current_temperature --horizon 1h", works=False).stderr
    train("--forecast climate.loft.current_temperature --horizon 1h")
    assert predict("logs").prediction.mean() == pytest.approx(30, abs=0.5)
    save(frames[0])
    assert train("--forecast current_temperature --horizon 1h", out="one")["metrics"]["mae"] < 1


def test_each_table_of_influxdb_is_read_under_its_own_header():
    with Path("logs/export.csv").open("w") as file:
        for table, tags in enumerate([{"room": "hall"}, {"floor": "first", "room": "loft"}]):
            own = room(seed=2 * table)
            cells = {"": "", "result": "", "table": table, "_time": own.ts.dt.strftime("%FT%TZ"), "_value": own.temp}
            print(pd.DataFrame(cells | {"_field": "temp"} | tags).to_csv(index=False), file=file)
    assert train("--forecast temp --horizon 1h --site room")["metrics"]["mae_no_change"] < 1
    assert "2 workers" in cli("check scenario.yml").stdout


@pytest.mark.parametrize("name", ["Zeitstempel", "recorded"])
def test_the_time_is_found_under_any_name(name):
    save(room().rename(columns={"ts": name}).assign(installed="2020-01-01").iloc[:, ::-1])
    cli("init --data logs --anomalies")
    assert f"time: [{name}]" in Path("scenario.yml").read_text()


def test_a_meter_may_start_again_every_day():
    use = pd.Series(1 + noise())
    use[40 * DAY + 20] += 3
    write(x=use.groupby(STEPS // DAY).cumsum())
    assert "glitch" not in train("--anomalies", "")["said"]
    alarms = later().prediction
    assert "running total" in cli("check scenario.yml").stdout and alarms[40 * DAY + 20] and alarms.mean() < 0.05


def test_a_column_that_begins_late_gets_faults_of_its_own_size():
    write(x=np.where(STEPS < KNOWN // 2, np.nan, noise()), y=noise(1))
    train("--anomalies", "")
    x, starts, clean = noise(), STEPS[KNOWN + 20 : -20 : 50], later().prediction
    write(x=np.where(STEPS < KNOWN // 2, np.nan, x + np.isin(STEPS, starts) * 6 * x.std()), y=noise(1))
    is_new = later().prediction > clean
    assert trial()["spike", 6] > np.mean([is_new.loc[at : at + 9].any() for at in starts]) - 0.3


def test_no_long_run_is_planted_where_the_column_runs_anyway():
    write(x=np.where((STEPS > 0.7 * KNOWN) | (STEPS % 20 < 8), 10, 0) + noise())
    train("--anomalies", "")
    assert ("long run", None) not in trial() and ("stuck value", None) in trial()


def test_the_run_says_when_its_test_rows_are_too_few_for_the_trial():
    save(room().iloc[:600])
    train("--anomalies")
    assert "later rows can differ" in cli("sim scenario.yml").stdout


def test_yesterday_of_a_counter_is_its_increase():
    write(x=500 + np.cumsum(np.where(STEPS % DAY < 20, 3, 1) + noise() / 10))
    scores = train("--forecast x --horizon 1h")["metrics"]
    assert scores["mae_yesterday"] < scores["mae_no_change"] / 5
