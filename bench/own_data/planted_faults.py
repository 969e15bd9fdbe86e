"""Checks a detector's printed recall with faults that are planted into rows that its run never saw.

    planted_faults.py RUN LOG.csv ... --time COLUMN --known 0.7

The run has trained on the first share `known` of each log. This script follows the manual's table, and calls only `hcddl predict`.
"""

import argparse
import io
import json
import subprocess
import tempfile
from pathlib import Path
from typing import Any

import numpy as np
import pandas as pd  # type: ignore[import-untyped]
from safetensors import safe_open
from scipy.stats import fisher_exact  # type: ignore[import-untyped]

FAULTS = 24
HOUR = 3600
WINDOW = 10


class Log:
    def __init__(self, path: Path, args: argparse.Namespace, columns: list[str], step_s: float) -> None:
        self.site, self.run, self.step_s = path.parent.name, args.run, step_s
        self.frame = pd.read_csv(path)
        time = self.frame[args.time]
        if time.dtype.kind != "i":
            dates = pd.to_datetime(time, utc=True, format="ISO8601" if "T" in time[0] else None)
            time = (dates - pd.Timestamp(0, tz="UTC")).dt.total_seconds()
        self.time = np.maximum.accumulate(time.to_numpy(float))
        self.hour = (self.time // HOUR % 24).astype(int)
        self.known = int(args.known * len(self.frame))
        if args.long:
            series = [(args.long[1], self.frame.index[self.frame[args.long[0]] == name]) for name in columns]
        else:
            series = [(name, self.frame.index) for name in columns]
        self.series = [(name, rows) for name, rows in series if self.frame[name][rows[rows < self.known]].std() > 0]
        self.frame = self.frame.astype({name: float for name, _ in self.series})
        self.clean = self.alarms(self.frame)
        for time in np.unique(self.time[self.clean == 1]):
            self.clean[abs(self.time - time) <= WINDOW * step_s] = 1

    def alarms(self, frame: pd.DataFrame) -> Any:
        with tempfile.TemporaryDirectory() as folder:
            path = Path(folder, self.site, "log.csv")
            path.parent.mkdir()
            frame.to_csv(path, index=False)
            done = subprocess.run(["hcddl", "predict", self.run, path], capture_output=True, text=True, check=True)
        return pd.read_csv(io.StringIO(done.stdout), skip_blank_lines=False).prediction.to_numpy(copy=True)

    def plant(self, frame: pd.DataFrame, fault: dict[str, Any], start: float, number: int) -> Any:
        """Returns the rows in which the fault should be found, or None if it has no place here."""
        name, rows = self.series[number % len(self.series)]
        values = self.frame[name][rows].reindex(self.frame.index).ffill()
        usual = values[: self.known]
        # Sizes refer to the readings without glitches.
        low, high = usual.quantile([0.01, 0.99])
        usual = usual.where(usual.between(low - 10 * (high - low), high + 10 * (high - low)))
        rise = (fault["size"] or 0) * usual.std()
        if fault["kind"] == "unusual hour":
            hours = usual.groupby(self.hour[: self.known]).mean().reindex(range(24)).to_numpy()
            periods = np.mean([np.roll(hours, -shift) for shift in range(3)], axis=0)
            rise = np.nanmax(periods) - np.nanmin(periods)
            start += (np.nanargmin(periods) * HOUR - start) % (24 * HOUR)
            if rise < usual.std() / 2:
                return None
        rows = rows[self.time[rows] >= start]
        if len(rows) == 0 or self.clean[rows[0]] != 0:
            return None
        start = self.time[rows[0]]
        rows = rows[self.time[rows] < start + fault["length_s"]]
        if fault["kind"] == "long run" and (values[rows] - usual.quantile(0.9)).abs().mean() <= usual.std() / 2:
            return None
        frame.loc[rows, name] = {
            "stuck value": values[rows[0] - 1],
            "long run": usual.quantile(0.9) + 0.05 * (values[rows] - usual.mean()),
        }.get(fault["kind"], values[rows] + rise)
        watched = WINDOW * self.step_s if fault["kind"] == "spike" else fault["length_s"]
        return (self.time >= start) & (self.time < start + watched)

    def finds(self, fault: dict[str, Any], count: int, first: int) -> list[bool]:
        starts = np.linspace(self.time[self.known], self.time[-1] - fault["length_s"], count, endpoint=False)
        # A detector adapts, so the faults of one file must lie far apart.
        distance = 4 * 24 * HOUR if fault["kind"] == "unusual hour" else max(8 * fault["length_s"], 100 * self.step_s)
        files, found = min(count, int(np.ceil(distance / (starts[1] - starts[0])))), []
        for offset in range(files):
            frame = self.frame.copy()
            places = [self.plant(frame, fault, starts[at], first + at) for at in range(offset, count, files)]
            is_new = (self.alarms(frame) == 1) & (self.clean == 0)
            found += [bool(is_new[rows].any()) for rows in places if rows is not None]
        return found


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("run", type=Path)
    parser.add_argument("logs", type=Path, nargs="+")
    parser.add_argument("--time", required=True)
    parser.add_argument("--known", type=float, default=0.7)
    parser.add_argument("--long", nargs=2, metavar=("SENSOR", "VALUE"))
    args = parser.parse_args()
    faults = json.loads((args.run / "summary.json").read_text())["result"]["trial"]["faults"]
    with safe_open(args.run / "model.safetensors", "np") as model:
        schema = json.loads(model.metadata()["hcddl"])["signature"]["preprocessing"]["table"]
    columns = [feature["name"] for feature in schema["features"] if feature["type"] == "numeric"]
    logs = [Log(path, args, columns, schema["windowing"]["step_us"] / 1e6) for path in args.logs]
    count, total = max(2, FAULTS // len(logs)), np.zeros((2, 2), int)

    def show(name: str, table: Any) -> None:
        printed, later = (f"{found} of {found + missed}" for found, missed in table)
        print(f"{name:14} printed {printed:11} later {later:11} p = {fisher_exact(table)[1]:.3f}", flush=True)

    for fault in faults:
        found = [own for at, log in enumerate(logs) for own in log.finds(fault, count, at * count)]
        table = np.array([[fault["found"], fault["planted"] - fault["found"]], [sum(found), found.count(False)]])
        show(f"{fault['kind']} {fault['size'] or ''}", table)
        total += table
    show("all", total)


if __name__ == "__main__":
    main()
