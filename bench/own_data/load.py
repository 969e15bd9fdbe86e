"""Time and peak memory of loading a table, against pandas: `python bench/own_data/load.py PROGRAM [ROWS...]`.

hcddl runs a whole one-round timing-only simulation. pandas is timed without its import, once for reading alone and once
up to the same imputed, scaled and one-hot f32 matrix. Fails if hcddl grows more than 1.5 times faster than the rows.
"""

import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

NUMERIC, CATEGORICAL, LEVELS = 16, 4, 5
# One numeric column has gaps, and so an indicator.
WIDTH = NUMERIC + 1 + CATEGORICAL * LEVELS

# In processes of their own, because a child's peak memory starts at its parent's.
WRITE = f"""
import sys, numpy as np, pyarrow as pa, pyarrow.csv, pyarrow.parquet
rows, random = int(sys.argv[2]), np.random.default_rng(0)
columns = {{f"x{{i}}": random.normal(50, 20, rows).round(4) for i in range({NUMERIC})}}
columns["x0"] = pa.array(columns["x0"], mask=random.random(rows) < 0.05)
for name in [*(f"c{{i}}" for i in range({CATEGORICAL})), "y"]:
    columns[name] = random.choice([f"level{{i}}" for i in range({LEVELS})], rows)
pa.csv.write_csv(pa.table(columns), sys.argv[1] + "/rows.csv", pa.csv.WriteOptions(quoting_style="none"))
pa.parquet.write_table(pa.table(columns), sys.argv[1] + "/rows.parquet")
"""
PANDAS = """
import sys, time, pandas as pd
start = time.perf_counter()
frame = (pd.read_csv if sys.argv[1].endswith("csv") else pd.read_parquet)(sys.argv[1])
print(time.perf_counter() - start)
labels = frame.pop("y").factorize()
numbers = frame.select_dtypes("number")
scaled = ((numbers - numbers.mean()) / numbers.std()).fillna(0)
parts = [scaled, numbers["x0"].isna(), pd.get_dummies(frame.select_dtypes(exclude="number"))]
matrix = pd.concat(parts, axis=1).to_numpy("float32")
print(time.perf_counter() - start)
"""


def measure(*command: str) -> tuple[float, float, str]:
    """Returns seconds, peak megabytes and standard output."""
    start = time.perf_counter()
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        output = process.stdout.read() if process.stdout else ""
        _, status, usage = os.wait4(process.pid, 0)
    if status:
        sys.exit(f"{command[0]} failed")
    return time.perf_counter() - start, usage.ru_maxrss * 1024 / 1e6, output


def compare(program: str, file: Path, rows: int) -> tuple[float, float]:
    """Prints a line of the table, and returns hcddl's seconds and megabytes per row."""
    scenario = file.with_suffix(".yml")
    data = f"{{name: table, train: {file.name}, label: y}}"
    scenario.write_text(f"{{topology: flat(2), model: softmax, training: {{rounds: 1}}, dataset: {data}}}")
    seconds, peak, _ = measure(program, "sim", str(scenario), "--timing-only", "--json", "--out", f"{file}.run")
    _, pandas_peak, output = measure(sys.executable, "-c", PANDAS, str(file))
    read, encoded = map(float, output.split())
    print(
        f"| {file.suffix[1:]} | {rows:,} | {rows * WIDTH * 4 / 1e6:.0f} MB | {seconds:.2f} s, {peak:.0f} MB "
        f"| {read:.2f} s | {encoded:.2f} s, {pandas_peak:.0f} MB |"
    )
    return seconds / rows, peak / rows


def main(program: str, *sizes: str) -> None:
    """Measures each size in both formats."""
    print("| Format | Rows | Matrix | hcddl | pandas, reading | pandas, to the matrix |\n|---|---|---|---|---|---|")
    costs = []
    for rows in sizes or ("100000", "1000000"):
        with tempfile.TemporaryDirectory() as folder:
            measure(sys.executable, "-c", WRITE, folder, rows)
            files = [Path(folder, name) for name in ("rows.csv", "rows.parquet")]
            costs.append([cost for file in files for cost in compare(program, file, int(rows))])
    if any(last > 1.5 * first for first, last in zip(costs[0], costs[-1], strict=True)):
        sys.exit("time or memory grows faster than the number of rows")


if __name__ == "__main__":
    main(*sys.argv[1:])
