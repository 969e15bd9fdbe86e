"""Untouched `init` on real sensor logs: `python bench/own_data/log_scores.py PROGRAM TABLES SKAB`.

TABLES holds vic_elec.csv.gz, pm25.csv.gz and air.csv.gz, and SKAB is the `data` folder of that benchmark.
Fails if a forecast is 5 % worse than the best baseline, or the mean AUROC is below 0.82.
"""

import io
import json
import re
import subprocess
import sys
import tempfile
from pathlib import Path

import numpy as np
import pandas as pd  # type: ignore[import-untyped]
from sklearn.linear_model import Ridge  # type: ignore[import-untyped]
from sklearn.metrics import f1_score, roc_auc_score  # type: ignore[import-untyped]

# The target, the rows of a day, and the columns that are no sensors.
TABLES = {
    "vic_elec": ("Demand", 48, ["rownames", "Time", "Date"]),
    "pm25": ("pm2.5", 24, ["No", "year", "month", "day", "hour"]),
    "air": ("CO(GT)", 24, ["Date", "Time"]),
}
TRAINING_ROWS = 400
# The saved model must not have trained on the rows that score it.
UNSEEN = "--set=model.refit=false"


def run(program: str, folder: str, *arguments: str) -> str:
    """The standard output of a command."""
    done = subprocess.run([program, *arguments], cwd=folder, capture_output=True, text=True, check=False)
    if done.returncode:
        sys.exit(done.stderr)
    return done.stdout


def forecast(program: str, file: Path, name: str, horizon: int) -> float:
    """Prints the MAEs on the last fifth of the rows, and returns ours relative to the best baseline."""
    target, day, others = TABLES[name]
    with tempfile.TemporaryDirectory() as folder:
        task = [f"--forecast={target}", f"--horizon={horizon * 1440 // day}min"]
        run(program, folder, "init", f"--data={file}", *task, *["--data-option=missing=-200"] * (name == "air"))
        window = int(re.findall(r"window: (\d+)", Path(folder, "scenario.yml").read_text())[0])
        printed = json.loads(run(program, folder, "sim", "scenario.yml", "--out=run", "--json", UNSEEN))["metrics"]
        ours = pd.read_csv(io.StringIO(run(program, folder, "predict", "run", str(file)))).prediction
    frame = pd.read_csv(file, sep=";" if name == "air" else ",", na_values=[-200])
    frame = pd.get_dummies(frame.dropna(how="all").dropna(axis=1, how="all").drop(columns=others)).astype(float)
    held, truth, cut = frame.ffill(), frame[target].shift(-horizon), round(0.8 * len(frame))
    scaled = (held - held[:cut].mean()) / held[:cut].std()
    lags = np.hstack([scaled.shift(lag) for lag in range(window)])
    known = np.flatnonzero(~np.isnan(lags).any(axis=1) & truth.notna() & ours[: len(frame)].notna())
    train, test = known[known < cut - horizon], known[known >= cut + window]
    guesses = [ours[test], held[target][test], held[target].shift(day - horizon)[test]]
    guesses += [Ridge(alpha).fit(lags[train], truth[train]).predict(lags[test]) for alpha in (0.01, 1, 100, 1e3, 1e4)]
    own, still, yesterday, *ridges = (float(np.abs(guess - truth[test]).mean()) for guess in guesses)
    print(
        f"{name:9}{24 * horizon / day:5} h  MAE {own:.4g} (printed {printed['mae']:.4g})  no change {still:.4g}",
        f" yesterday {yesterday:.4g}  best ridge {min(ridges):.4g}  coverage {printed['coverage']:.2f}",
    )
    return own / min(still, yesterday, *ridges)


def detect(program: str, frames: list[pd.DataFrame]) -> list[pd.DataFrame]:
    """Trains one site on the first rows of each frame, and predicts the others."""
    with tempfile.TemporaryDirectory() as folder:
        for site, frame in enumerate(frames):
            Path(folder, f"sites/s{site}").mkdir(parents=True)
            sensors = frame.drop(columns=["anomaly", "changepoint"])
            sensors[:TRAINING_ROWS].to_csv(f"{folder}/sites/s{site}/train.csv", index=False)
            sensors[TRAINING_ROWS:].to_csv(f"{folder}/sites/s{site}/test.csv", index=False)
            sensors.to_csv(f"{folder}/s{site}.csv", index=False)
        run(program, folder, "init", "--data=sites", "--time=datetime", "--anomalies")
        run(program, folder, "sim", "scenario.yml", "--out=run")
        texts = [run(program, folder, "predict", "run", f"s{site}.csv") for site in range(len(frames))]
    # A row without a full window raises no alarm.
    found = [pd.read_csv(io.StringIO(text))[["score", "prediction"]].fillna(0) for text in texts]
    return [own.assign(truth=frame.anomaly)[TRAINING_ROWS:] for own, frame in zip(found, frames)]


def judge(name: str, found: list[pd.DataFrame]) -> float:
    """Prints the scores row by row, without point adjustment, and returns the mean AUROC."""
    area, rows = float(np.mean([roc_auc_score(own.truth, own.score) for own in found])), pd.concat(found)
    f1, alarms = f1_score(rows.truth, rows.prediction), rows.prediction[rows.truth == 0].mean()
    print(f"SKAB {name:10} mean AUROC {area:.3f}  F1 {f1:.3f}  false alarms {alarms:.1%}")
    return area


def main(program: str, tables: str, skab: str) -> None:
    """Runs both parts."""
    files = sorted(file for file in Path(skab).glob("*/*.csv") if "free" not in file.name)
    frames = [pd.read_csv(file, sep=";") for file in files]
    area = judge("federated", detect(program, frames))
    judge("alone", [detect(program, [frame])[0] for frame in frames])
    ratios = [
        forecast(program, Path(tables, f"{name}.csv.gz"), name, horizon)
        for name, (_, day, _) in TABLES.items()
        for horizon in (1, day)
    ]
    if max(ratios) > 1.05 or area < 0.82:
        sys.exit("a score is below its limit")


if __name__ == "__main__":
    main(*(str(Path(argument).resolve()) for argument in sys.argv[1:]))
