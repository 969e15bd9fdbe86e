"""Stores the systemd units of a hub and its devices, as `--autostart` leaves them before their first start."""

import os
import shutil
from dataclasses import replace

from federation import free_address
from projects import FOLDER, project, write
from workspace import Release

DEVICES = ("pi1", "pi2", "pi3")
SCENARIO = "topology: flat(2)\nmodel: softmax\ndata: blobs\ntraining: {rounds: 5, batch_size: 4, local: {steps: 1}}\n"
# With these, the units are written but never started.
STAND_INS = {"systemctl": "true", "loginctl": "echo Linger=yes"}


def store_services(release: Release) -> None:
    if (release.out / "services").exists():
        return
    with project(release, "services") as space:
        for name, script in STAND_INS.items():
            write(FOLDER / "bin" / name, f"#!/bin/sh\n{script}\n")
            (FOLDER / "bin" / name).chmod(0o755)
        hub = replace(space, search_path=f"{FOLDER}/bin:{space.search_path}")
        write(FOLDER / "scenario.yml", SCENARIO)
        hub.run("deploy", "token", "tokens")
        join = ["--autostart", "--join", free_address()]
        for name in DEVICES:
            (FOLDER / name).mkdir()
            device = replace(hub, folder=FOLDER / name)
            device.run("node", *join, "--own-program", "--token", "../tokens/device.token", "--name", name)
        hub.run("deploy", "scenario.yml", *join, "--token", "tokens/controller.token", "--out", "run")
        shutil.rmtree(FOLDER / "bin")
        # Archives hold no absolute links, and no name of the machine that made them.
        for wants in list(FOLDER.rglob("default.target.wants")):
            shutil.rmtree(wants)
        for unit in FOLDER.rglob("*.service"):
            unit.write_text(unit.read_text().replace(f"={os.uname().nodename}\n", "=raspberrypi\n"))
