"""Throughput between two devices through the controller, as a ratio to that of a direct connection."""

import csv
import itertools
import statistics

from hosts import Lab

SCENARIO = {
    "topology": "flat(1)",
    "dataset": {"name": "digits", "limit_test": 1},
    "model": {"name": "mlp", "hidden": [1500, 1500]},
    "training": {"rounds": 9, "batch_size": 1, "local": {"steps": 1}},
    "evaluation": {"every": 0},
    "deploy": {"checkpoint_every": 0},
}


def seconds_per_round(lab: Lab, out: str) -> float:
    """A round sends 9.5 MB each way, and computes next to nothing."""
    join = ("--join", "0.0.0.0:7600", "--token", "tokens/controller.token")
    lab.do("ctl", lab.hcddl, "deploy", lab.write("s", SCENARIO), "--out", out, *join)
    rows = csv.DictReader((lab.out / out / "commits.csv").read_text().splitlines())
    return statistics.median(b - a for a, b in itertools.pairwise(float(row["virtual_time_s"]) for row in rows))


def main() -> None:
    """A partition between the devices leaves them only the way through the controller."""
    lab = Lab(__doc__)
    try:
        lab.do("up", 2)
        lab.do("ctl", lab.hcddl, "deploy", "token", "tokens")
        join = f"{lab.hcddl} node --join 10.77.0.254:7600 --token {lab.out}/tokens/device.token --own-program"
        for host in "h1", "h2":
            lab.do("exec", host, "sh", "-c", f"HOME=/home/pi {join} &")
        for rate in "100mbit", "1gbit", "off":
            lab.do("heal")
            lab.do("rate", "h2", rate)
            direct = seconds_per_round(lab, f"direct-{rate}")
            lab.do("partition", "h1", "h2")
            passed = seconds_per_round(lab, f"passed-{rate}")
            print(f"limit {rate}: {direct:.3f} s directly, {passed:.3f} s passed on, ratio {direct / passed:.2f}")
    finally:
        lab.do("down")


if __name__ == "__main__":
    main()
