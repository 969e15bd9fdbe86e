"""The overhead of a study's engine: the share of its slots' time that is spent outside runs, start-up included.

    tests/engines/ray.sh python bench/engines.py --on ray --address 127.0.0.1:6379
    tests/engines/slurm.sh python bench/engines.py --on slurm

Other options go to `hcddl study`. Idle time at the end counts too, so compare with `--on local`.
"""

import argparse
import json
import subprocess
import tempfile
import time
from pathlib import Path


def study(rounds: int, runs: int, options: list[str]) -> tuple[float, float]:
    """The seconds that the command took, and the sum of its runs' seconds."""
    scenario = {"topology": "flat(8)", "model": "mlp", "training": {"rounds": rounds}, "evaluation": {"every": 100}}
    with tempfile.TemporaryDirectory() as folder:
        file, out = Path(folder, "study.yml"), Path(folder, "out")
        file.write_text(json.dumps({"scenario": scenario, "seeds": {"data": runs, "init": 1, "interleaving": 1}}))
        start = time.perf_counter()
        subprocess.run(["hcddl", "study", file, "-q", "--out", out, *options], check=True, stdout=subprocess.DEVNULL)
        elapsed = time.perf_counter() - start
        lines = (out / "finished.jsonl").read_text().splitlines()
    return elapsed, sum(json.loads(line)["wall_time_s"] for line in lines)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--runs", type=int, default=16)
    parser.add_argument("--seconds", type=float, default=5, help="the length of a run")
    parser.add_argument("--slots", type=int, default=2, help="the number of runs that the cluster executes at once")
    given, options = parser.parse_known_args()
    trial_rounds = 1000
    rounds = round(trial_rounds * given.seconds * given.slots / study(trial_rounds, given.slots, [])[1])
    elapsed, busy = study(rounds, given.runs, options)
    overhead = 1 - busy / (elapsed * given.slots)
    print(f"{given.runs} runs of {busy / given.runs:.1f} s took {elapsed:.1f} s: {100 * overhead:.1f} % overhead")


if __name__ == "__main__":
    main()
