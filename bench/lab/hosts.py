"""The network namespaces of tests/lab/lab.sh as hosts. They need root, openssh-server, iproute2, nftables and rustc."""

import argparse
import contextlib
import json
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
INVENTORY = ("-i", "lab/inventory.ini")
Json = dict[str, Any]


class Lab:
    """The hosts and their controller, which works in the directory `out`."""

    def __init__(self, description: str | None) -> None:
        parser = argparse.ArgumentParser(description=description)
        parser.add_argument("out", type=Path, help="a new directory that all users can reach, such as /tmp/lab")
        parser.add_argument("--hcddl", type=Path, default=ROOT / "target/release/hcddl")
        args = parser.parse_args()
        self.hcddl: Path = args.hcddl.resolve()
        self.out: Path = args.out.resolve()
        self.out.mkdir()

    def do(self, *words: object) -> None:
        env = {**os.environ, "LAB_DIR": str(self.out / "lab")}
        command = [str(word) for word in (ROOT / "tests/lab/lab.sh", *words)]
        with (self.out / "log.txt").open("a") as log:
            subprocess.run(command, env=env, cwd=self.out, check=True, stdout=log, stderr=log)

    def home(self, host: str) -> Path:
        return self.out / "lab/hosts" / host / "home"

    def on(self, host: str, line: str) -> None:
        self.do("exec", host, "env", "HOME=/home/pi", "sh", "-c", f"cd; {line}", self.hcddl)

    def run(self, command: str, scenario: str, out: str, *more: object) -> None:
        hosts = INVENTORY if command in ("deploy", "profile") else ()
        self.do("ctl", "env", f"HOME={self.out / 'lab'}", self.hcddl, command, scenario, *hosts, "--out", out, *more)

    def read(self, name: str) -> Json:
        return dict(json.loads((self.out / name).read_text()))

    def train(self, command: str, scenario: str, out: str, *more: object) -> Json:
        """Returns the run's summary."""
        self.run(command, scenario, out, *more)
        return self.read(f"{out}/summary.json")

    def write(self, name: str, scenario: Json, profile: str = "") -> str:
        """Writes a scenario, and returns its file's name."""
        text = "".join(f"{key}: {json.dumps(value)}\n" for key, value in scenario.items())
        (self.out / f"{name}.yml").write_text(text + profile)
        return f"{name}.yml"

    @contextlib.contextmanager
    def profiled(self, workers: int, delay_ms: int, mbit: int, scenario: Json) -> Iterator[str]:
        """Starts a host for each node, and yields their profile."""
        file = self.write("profiled", scenario)
        try:
            self.do("up", workers + 1)
            # The program gets there before the links become slow.
            self.run("deploy", file, "first", "--set=training.rounds=1")
            self.do("delay", "all", delay_ms, mbit)
            self.run("profile", file, "profile")
            yield (self.out / "profile/profile.yml").read_text()
        finally:
            self.do("down")
