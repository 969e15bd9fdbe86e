"""Time and memory on long logs, and a conv1d step against PyTorch: `python bench/own_data/log_scale.py PROGRAM`.

Fails if 5,000,000 rows need more than 400 MB, or more than 12 times the time of 500,000.
"""

import json
import sys
import tempfile
from pathlib import Path

from load import measure

# Other processes import the libraries: a child's peak memory starts at its parent's.
WRITE = """
import sys, numpy as np, pyarrow as pa, pyarrow.csv
t, random = np.arange(int(sys.argv[2])), np.random.default_rng(0)
waves = {f"c{i}": (np.sin(t / (50 + 31 * i)) + random.normal(0, 0.1, len(t))).round(3) for i in range(8)}
pyarrow.csv.write_csv(pa.table({"ts": 1_700_000_000 + t, **waves}), sys.argv[1])
"""
TORCH = """
import sys, time, numpy as np, torch
from torch import nn
torch.set_num_threads(1)
x, y = torch.randn(64, 8, 128), torch.arange(64) % 6
np.savez(sys.argv[1], x_train=x.mT.contiguous(), y_train=y, x_test=x.mT.contiguous(), y_test=y)
layers = [nn.Conv1d(8, 32, 5, padding=2), nn.ReLU(), nn.Conv1d(32, 32, 5, 2, 2), nn.ReLU()]
model = nn.Sequential(*layers, nn.AdaptiveAvgPool1d(1), nn.Flatten(), nn.Linear(32, 6))
optimizer = torch.optim.SGD(model.parameters(), 0.01)
for steps in (50, 1000):
    start = time.perf_counter()
    for _ in range(steps):
        optimizer.zero_grad()
        nn.functional.cross_entropy(model(x), y).backward()
        optimizer.step()
print(time.perf_counter() - start)
"""
LAYERS = ["conv1d(32, 5, 1, 2)", "relu", "conv1d(32, 5, 2, 2)", "relu", "global_avg_pool", "linear(classes)"]
FOLLOW = 'head -n "$3" "$2" | "$0" predict "$1" - --follow >/dev/null'


def logs(program: str, folder: str, rows: int) -> list[tuple[float, float]]:
    """Seconds and MB of each command. `stride=1` trains and evaluates on every window."""
    log, scenario, run = f"{folder}/log.csv", f"{folder}/scenario.yml", f"{folder}/run{rows}"
    measure(sys.executable, "-c", WRITE, log, str(rows))
    once = [program, "sim", scenario, "--set=training.rounds=2", "--set=evaluation.at_start=false"]
    commands = {
        "pandas.read_csv": [sys.executable, "-c", "import sys, pandas; pandas.read_csv(sys.argv[1])", log],
        "init": [program, "init", scenario, "--force", f"--data={log}", "--forecast=c0", "--horizon=10s"],
        "sim": [program, "sim", scenario, f"--out={run}"],
        "sim, all windows of 32": [*once, "--set=dataset.stride=1", "--set=dataset.window=32", f"--out={run}a"],
        "sim, all windows of 1024": [*once, "--set=dataset.stride=1", "--set=dataset.window=1024", f"--out={run}b"],
        "--follow on a tenth": ["sh", "-c", FOLLOW, program, run, log, str(rows // 10)],
    }
    found = []
    for name, command in commands.items():
        seconds, peak, _ = measure(*command)
        found.append((seconds, peak))
        print(f"{name:26}{rows:10,} rows {seconds:6.1f} s {peak:5.0f} MB", flush=True)
    return found[1:]


def convolution(program: str, folder: str) -> None:
    """1000 steps on one thread. Ours include starting the program."""
    theirs = float(measure(sys.executable, "-c", TORCH, f"{folder}/w.npz")[2])
    scenario = {
        "topology": "flat(1)",
        "dataset": {"name": "npz", "file": "w.npz"},
        "model": {"name": "layers", "layers": LAYERS},
        "training": {"rounds": 1, "local": {"steps": 1000}, "batch_size": 64, "optimizer": {"learning_rate": 0.01}},
        "tiers": {"global": {"policy": "fedavg"}},
    }
    Path(folder, "c.yml").write_text(json.dumps(scenario))
    ours = measure(program, "sim", f"{folder}/c.yml", "--threads=1", f"--out={folder}/c")[0]
    print(f"conv1d step {ours:.2f} ms, PyTorch {theirs:.2f} ms, ratio {ours / theirs:.2f}", flush=True)


def main(program: str) -> None:
    """Runs both parts."""
    with tempfile.TemporaryDirectory() as folder:
        convolution(program, folder)
        small, large = (logs(program, folder, rows) for rows in (500_000, 5_000_000))
    if any(peak > 400 or seconds > 12 * before for (before, _), (seconds, peak) in zip(small, large)):
        sys.exit("time or memory is above its limit")


if __name__ == "__main__":
    main(*sys.argv[1:])
