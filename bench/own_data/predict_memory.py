"""Peak memory of `hcddl predict` for ten times the rows: `python bench/own_data/predict_memory.py PROGRAM`.

Fails if it grows by more than a fifth.
"""

import sys
import tempfile
from pathlib import Path

from load import WRITE, measure


def main(program: str) -> None:
    """Trains what `init` writes, and applies it to both formats."""
    with tempfile.TemporaryDirectory() as folder:
        scenario, run = f"{folder}/scenario.yml", f"{folder}/run"
        measure(sys.executable, "-c", WRITE, folder, "2000")
        measure(program, "init", scenario, f"--data={folder}/rows.csv", "--label=y")
        measure(program, "sim", scenario, f"--out={run}", "--set=training.rounds=2")
        peaks: dict[str, list[float]] = {"rows.csv": [], "rows.parquet": []}
        for rows in (200_000, 2_000_000):
            measure(sys.executable, "-c", WRITE, folder, str(rows))
            for name, found in peaks.items():
                seconds, peak, _ = measure(program, "predict", run, str(Path(folder, name)), f"--out={folder}/p.csv")
                found.append(peak)
                print(f"{name:14}{rows:10,} rows {seconds:6.1f} s {peak:5.0f} MB")
    if any(large > 1.2 * small for small, large in peaks.values()):
        sys.exit("memory grows with the number of rows")


if __name__ == "__main__":
    main(*sys.argv[1:])
