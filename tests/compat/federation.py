"""Stores a stopped federation: the controller's run, and each site's home with its rules, journal and privacy ledger."""

import shutil
import signal
import socket
from collections.abc import Iterator
from contextlib import contextmanager

from projects import COMMON, FOLDER, SCENARIOS, pets, project, write
from workspace import DEPLOYED_SETTINGS, EXIT_INTERRUPTED, Release, StoreError, Workspace

SITES = ("east", "west")
LEDGER = ".hcddl/site/ledger.json"


def free_address() -> str:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return f"127.0.0.1:{listener.getsockname()[1]}"


@contextmanager
def joined(space: Workspace, address: str) -> Iterator[None]:
    args = ["node", "--join", address, "--data-dir", "data", "--policy", "site.yml", "--token"]
    sites = [Workspace(space.program, FOLDER / name).start(*args, f"../tokens/{name}.token") for name in SITES]
    try:
        yield
    finally:
        for site in sites:
            site.send_signal(signal.SIGINT)
            site.communicate()


def updates(site: str) -> int:
    path = FOLDER / site / ".hcddl/site/sent.csv"
    return path.read_text().count(",update,") if path.is_file() else 0


def store_federation(release: Release) -> None:
    if (release.out / "federation").exists():
        return
    with project(release, "federation") as space:
        write(FOLDER / "scenario.yml", COMMON + SCENARIOS["ledger"].replace("sites: clinics\n", "") + "\n")
        for i, site in enumerate(SITES):
            write(FOLDER / site / "data/pets.csv", pets(80 + 20 * i))
            write(FOLDER / site / "site.yml", "budget: {epsilon: 50, delta: 1e-5}\n")
        space.run("deploy", "token", "tokens", *(f"--device={site}" for site in SITES))
        address = free_address()
        args = ["deploy", "scenario.yml", "--join", address, "--token", "tokens/controller.token", "--devices", "2"]
        args += [f"--set={item}" for item in (*DEPLOYED_SETTINGS, "deploy.data=local", "training.local={steps: 1}")]
        with joined(space, address):
            # The ledger then holds a run that only the site remembers.
            space.run(*args, "--set=training.rounds=3", "--out", "earlier")
            space.run("deploy", "clean", "earlier")
            shutil.rmtree(FOLDER / "earlier")
            if space.interrupt([*args, "--out", "run"], lambda: updates("east") >= 12) != EXIT_INTERRUPTED:
                raise StoreError("the federation ended before it was stopped")
        with release.workspace() as spare:
            stopped = shutil.copytree(FOLDER, spare.folder / "stopped", symlinks=True)
            with joined(space, address):
                space.run("deploy", "--resume", "run")
            write(stopped / "resumed/summary.json", (FOLDER / "run/summary.json").read_bytes())
            for site in SITES:
                write(stopped / f"resumed/{site}.json", (FOLDER / site / LEDGER).read_bytes())
            shutil.rmtree(FOLDER)
            shutil.move(stopped, FOLDER)
