"""Cuts the power of a site or the hub in each of 20 runs, at a random moment of the push, the training or the delivery.

Fails unless every run finishes without a command, every site's model predicts, and every ledger covers what its site has sent.
"""

import json
import random
import subprocess
import sys
import time

from services import HUB, SITES, Services, wait_until

CUTS = 20
ROUNDS = 25
# The file with which each phase begins, and about how many seconds it lasts.
PHASES = {
    "push": ("roster.json", 0.4),
    "training": ("local/runs/*/nodes/global/order.log", 2.5),
    "closing": ("local/runs/*/nodes/global/life0/result.json", 0.5),
    "delivery": ("summary.json", 0.03),
}


def require(holds: object, problem: str) -> None:
    if not holds:
        sys.exit(problem)


class PowerCuts(Services):
    def steps_spent(self, host: str) -> int:
        ledger = json.loads((self.home(host) / ".hcddl/site/ledger.json").read_text())
        return sum(run["steps"] for run in ledger["runs"])

    def updates_sent(self, host: str) -> int:
        return (self.home(host) / ".hcddl/site/sent.csv").read_text().count(",update,")

    def cut(self, run: str, host: str, phase: str) -> None:
        before = {site: self.steps_spent(site) for site in SITES}
        sent = {site: self.updates_sent(site) for site in SITES}
        self.start(run, "100ms", ROUNDS)
        file, seconds = PHASES[phase]
        wait_until(lambda: any((self.home(HUB) / run).glob(file)))
        time.sleep(random.uniform(0, seconds))
        least = {site: before[site] + self.updates_sent(site) - sent[site] for site in SITES}
        self.do("unplug", host)
        require(all(self.steps_spent(site) >= least[site] for site in SITES), "a ledger has gone down")
        time.sleep(random.uniform(1, 15))
        self.do("power", host)
        self.check(run)
        require(all(self.steps_spent(site) >= before[site] + ROUNDS for site in SITES), "a ledger lacks steps")

    def check(self, run: str) -> None:
        wait_until(lambda: not self.units(HUB))
        folder = self.home(HUB) / run
        require(self.read(f"{folder}/summary.json")["commits"] == ROUNDS, "the run has not finished")
        kept = f".hcddl/site/runs/{self.read(f'{folder}/deploy.json')['run']}"
        for host in SITES:
            self.command(host, f"predict {kept} data/rows.csv >/dev/null")
            self.do("ctl", "cmp", folder / "model.safetensors", self.home(host) / kept / "model.safetensors")


def main() -> None:
    lab = PowerCuts(__doc__)
    random.seed(1)
    with lab.running():
        lab.start("undisturbed", "100ms", ROUNDS)
        lab.check("undisturbed")
        remarks = subprocess.check_output(
            ["systemd-analyze", "verify", *lab.out.glob("*.service")], stderr=subprocess.STDOUT
        )
        require(not remarks, remarks.decode())
        for turn in range(CUTS):
            phase = list(PHASES)[turn // 2 % len(PHASES)]
            host = random.choice(list(SITES)) if turn % 2 else HUB
            begun = time.monotonic()
            lab.cut(f"run{turn}", host, phase)
            print(f"{SITES.get(host, 'hub')} in the {phase}: finished in {time.monotonic() - begun:.0f} s", flush=True)
        for host in SITES:
            lab.command(host, "node --remove-autostart")
            require(not lab.units(host), "a unit is left")


if __name__ == "__main__":
    main()
