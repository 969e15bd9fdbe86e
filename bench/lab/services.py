"""A hub and three sites on disk images, each under the unit that `--autostart` writes. Needs squid, nginx and systemd-analyze.

The hub shares port 443 behind nginx, one site is behind squid, and every firewall forgets idle connections. No systemd runs:
tests/lab/bin/systemctl starts the units.
"""

import contextlib
import shutil
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from hosts import ROOT, Lab

HUB = "h1"
SITES = {"h2": "east", "h3": "north", "h4": "west"}


def wait_until(holds: Callable[[], object], seconds: float = 300) -> None:
    deadline = time.monotonic() + seconds
    while not holds():
        if time.monotonic() > deadline:
            raise TimeoutError(f"not within {seconds} s")
        time.sleep(0.005)


class Services(Lab):
    def units(self, host: str) -> list[Path]:
        return list(self.home(host).glob(".config/systemd/user/*.service"))

    def command(self, host: str, line: str) -> None:
        proxy = "http://site:p%40ss@192.168.1.1:3128" if host == "h4" else ""
        self.on(host, f"unset HTTPS_PROXY; https_proxy={proxy} PATH={ROOT}/tests/lab/bin:$PATH $0 {line}")

    def install(self, host: str, line: str) -> None:
        # The operator's own files are not ours to sync.
        self.on(host, "sync -f .")
        self.command(host, f"{line} --autostart")
        (unit,) = self.units(host)
        shutil.copy(unit, self.out / f"{host}.service")

    def start(self, run: str, job: str, rounds: int) -> None:
        """Starts three private sites, whose jobs have one step that takes `job`."""
        schema = {"classes": ["ill", "well"], "features": [{"name": "pulse"}]}
        scenario = {
            "topology": "flat",
            "dataset": {"name": "table", "label": "state", "schema": schema},
            "model": "softmax",
            "training": {"rounds": rounds, "local": {"steps": 1}, "privacy": {"noise_multiplier": 2}},
            "tiers": {"global": {"policy": "fedavg"}},
            "devices": {"workers": f"fixed({job})"},
            "deploy": {"data": "local", "members": list(SITES.values()), "min_workers": len(SITES), "paced": True},
        }
        shutil.copy(self.out / self.write("s", scenario), self.home(HUB))
        self.install(HUB, f"deploy s.yml --out {run} --join 0.0.0.0:7600 --token tokens/controller.token")

    def keep_journal(self, host: str) -> None:
        self.on(host, f"cat /run/journal >>{self.out}/{host}.log; true")

    def add_site(self, host: str, site: str) -> None:
        self.command(HUB, f"deploy token tokens --device {site}")
        shutil.copy(self.home(HUB) / f"tokens/{site}.token", self.home(host) / "token")
        (self.home(host) / "data").mkdir()
        rows = (f"{row % 2 + row / 500},{['well', 'ill'][row % 2]}\n" for row in range(200))
        (self.home(host) / "data/rows.csv").write_text("pulse,state\n" + "".join(rows))
        self.install(host, "node --join hub:443 --token token --data-dir data --own-program")

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        try:
            self.do("up", 1 + len(SITES))
            (self.out / "lab/names").write_text("10.77.0.11 hub\n")
            for host, way in zip([HUB, *SITES], ["shared", "out", "out", "proxy"], strict=True):
                self.do("card", host)
                self.do("nat", host, way)
            for host, site in SITES.items():
                self.add_site(host, site)
            yield
        finally:
            with contextlib.ExitStack() as stack:
                stack.callback(self.do, "down")
                for host in [HUB, *SITES]:
                    self.keep_journal(host)
