#!/usr/bin/env python3
"""Runs scenarios/studies/wan_latency.yml in simulation and on seven SSH hosts, and draws both into wan-latency.svg.

The hosts share a processor, so their steps are paced. It fails unless the conclusion holds with a median error of at most 20 %.
"""

import re
import subprocess
import sys
import time

from hosts import INVENTORY, ROOT, Lab

STUDY = str(ROOT / "scenarios/studies/wan_latency.yml")
HOSTS = 7
ERROR_PERCENT_MAX = 20


def main() -> None:
    lab = Lab(__doc__)
    try:
        lab.do("up", HOSTS)
        for out, flags in ("simulated", ()), ("measured", INVENTORY):
            began = time.monotonic()
            lab.run("study", STUDY, out, *flags)
            print(f"{out} in {time.monotonic() - began:.1f} s", flush=True)
    finally:
        lab.do("down")
    command = [str(lab.hcddl), "compare", "simulated", "measured", "--figure", "wan-latency.svg"]
    said = subprocess.check_output(command, cwd=lab.out, text=True)
    print(said)
    error = re.search(r"median error .* is ([\d.]+) %", said)
    if not said.startswith("The conclusion holds") or not error or float(error[1]) > ERROR_PERCENT_MAX:
        sys.exit("the devices do not confirm the simulation")


if __name__ == "__main__":
    main()
