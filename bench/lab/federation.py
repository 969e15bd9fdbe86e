"""Ten minutes of faults in a secure federation of four hospitals behind NAT, one of them behind a proxy.

Fails unless the run finishes, every commit has all four, and each masked update had keys of its own. Needs `heart` in
HCDDL_DATA.
"""

import csv
import itertools
import os
import random
import shutil
import sys
import time
from collections import Counter
from pathlib import Path

from hosts import Lab

SITES = {"h2": "cleveland", "h3": "hungarian", "h4": "switzerland", "h5": "va"}
SECONDS, ROUNDS = 600, 1420
FAULTS = ["kill", "cut", "full_disk", "new_address", "restart_controller", "power_cut"]
SCENARIO = {
    "topology": "flat(4)",
    "dataset": {"name": "table", "label": "disease"},
    "model": "softmax",
    "training": {"rounds": ROUNDS, "local": {"steps": 1}},
    "evaluation": {"every": 50},
    "tiers": {"global": {"policy": "fedavg", "secure": {"threshold": 0.6}}},
    "devices": {"workers": "fixed(250ms)"},
    "deploy": {"data": "local", "min_workers": 4, "paced": True, "detection": "3s", "heartbeat": "300ms"},
}


class Federation(Lab):
    """The controller and the server are on h1."""

    address = 11

    def set_up(self) -> None:
        self.do("up", 5)
        self.do("nat", "h1", "forward")
        self.publish_address()
        shutil.copy(self.out / self.write("s", SCENARIO), self.home("h1"))
        for host, site in SITES.items():
            self.on("h1", f"$0 deploy token tokens --device {site}")
            shutil.copy(self.home("h1") / f"tokens/{site}.token", self.home(host) / "token")
            shutil.copytree(Path(os.environ["HCDDL_DATA"], "heart", site), self.home(host) / site)
            (self.home(host) / "policy.yml").write_text("require_secure_aggregation: true")
            self.do("nat", host, "proxy" if host == "h5" else "out")
        # Disks that can be filled. Their hosts have no power cuts.
        for host, folder in ("h1", "disk"), ("h2", ".hcddl"):
            self.on(host, f"mkdir {folder}; mount -t tmpfs -o size=200m tmpfs {folder}")
        for host in SITES:
            self.join(host)
        self.control("s.yml --out disk/run --join 0.0.0.0:7600 --token tokens/controller.token")

    def publish_address(self) -> None:
        (self.out / "lab/names").write_text(f"10.77.0.{self.address} hub\n")

    def join(self, host: str) -> None:
        self.on(host, f"mount --bind {self.out}/lab/names /etc/hosts")
        proxy = "http://site:p%40ss@192.168.1.1:3128" if host == "h5" else ""
        terms = f"--token token --data-dir {SITES[host]} --policy policy.yml"
        self.on(host, f"https_proxy={proxy} $0 node --join hub:443 {terms} >>site.log 2>&1 &")

    def control(self, arguments: str) -> None:
        self.on("h1", f"rm -f code; ($0 deploy {arguments} & echo $! >pid; wait $!; echo $? >code) >>log 2>&1 &")

    def has_ended(self) -> bool:
        return (self.home("h1") / "code").exists()

    def strike(self, fault: str, turn: int) -> None:
        host = random.choice(["h1", *SITES])
        if fault == "kill":
            self.on(host, "pkill -9 -f '[n]ode /home' || true")
        elif fault == "cut":
            self.do("isolate", host)
            time.sleep(15)
            self.do("heal")
        elif fault == "full_disk":
            host, file = [("h2", ".hcddl/filler"), ("h1", "disk/filler")][turn % 2]
            self.on(host, f"for i in $(seq 150); do cat /dev/zero >>{file} 2>&-; sleep 0.1; done; rm {file}")
        elif fault == "new_address":
            self.address = 100 + turn
            self.do("router", "h1", "sh", "-c", f"ip addr flush eth0; ip addr add 10.77.0.{self.address}/24 dev eth0")
            self.publish_address()
            self.do("router", "h5", "sh", "-c", "pkill -HUP --ns $$ --nslist net -x squid")
        elif fault == "restart_controller":
            self.on("h1", "kill -9 $(cat pid); sleep 5")
            self.control("--resume disk/run")
        else:
            host = random.choice(["h3", "h4", "h5"])
            self.do("crash", host)
            self.do("power", host)
            self.join(host)

    def problems(self) -> list[str]:
        self.on("h1", f"cp -r disk/run log code {self.out}")
        commits = list(csv.DictReader((self.out / "run/commits.csv").read_text().splitlines()))
        summary, reused = self.read("run/summary.json"), 0
        for host in SITES:
            self.on(host, f"cp .hcddl/site/sent.csv {self.out}/{host}.csv; ls .hcddl/site/runs/*/model.safetensors")
            rows = csv.DictReader((self.out / f"{host}.csv").read_text().splitlines())
            kinds = [row["kind"] for row in rows if row["kind"] in ("secure_keys", "update")]
            reused += sum(pair == ("update", "update") for pair in itertools.pairwise(kinds))
        print({name: summary["metrics"].get(name) for name in ("accuracy", "pauses", "paused_s", "rounds_repeated")})
        checks = {
            "the run did not finish": summary["commits"] == ROUNDS and (self.out / "code").read_text() == "0\n",
            "a commit lacks a site": all(len(row["contributors"].split(";")) == len(SITES) for row in commits),
            "two updates had one set of keys": reused == 0,
        }
        return [problem for problem, holds in checks.items() if not holds]


def main() -> None:
    """Strikes in turn, with 15 s between two faults."""
    lab, struck = Federation(__doc__), Counter[str]()
    random.seed(1)
    try:
        lab.set_up()
        begun = time.monotonic()
        for fault in itertools.cycle(FAULTS):
            time.sleep(15)
            if lab.has_ended() or time.monotonic() - begun > SECONDS:
                break
            print(f"{time.monotonic() - begun:4.0f} s: {fault}", flush=True)
            lab.strike(fault, struck[fault])
            struck[fault] += 1
        while not lab.has_ended() and time.monotonic() - begun < 2 * SECONDS:
            time.sleep(1)
        print(f"{struck.total()} faults; ended after {time.monotonic() - begun:.0f} s")
        sys.exit("; ".join(lab.problems()) or None)
    finally:
        lab.do("down")


if __name__ == "__main__":
    main()
