"""Runs that a release stored with a Python policy and a server rule go on under its rules."""

import json
import os
import shutil
import subprocess
import sys
import tarfile
from pathlib import Path

import pytest

RELEASES = Path(__file__).parents[2] / "tests/compat/releases"


@pytest.mark.parametrize("release", ["0.4.0"])
def test_a_run_with_a_policy_and_a_rule_replays_and_resumes(release, tmp_path):
    with tarfile.open(RELEASES / f"{release}.tar.gz") as archive:
        for entry in archive:
            if entry.isfile() and entry.name.startswith("python/"):
                (tmp_path / entry.name).parent.mkdir(parents=True, exist_ok=True)
                with (tmp_path / entry.name).open("wb") as file:
                    shutil.copyfileobj(archive.extractfile(entry), file)
    project = tmp_path / "python"

    def summary(run):
        return json.loads((project / run / "summary.json").read_text())

    assert 0 < summary("run")["commits"] < summary("whole")["commits"]
    for arguments in (["replay", "whole"], ["sim", "--resume", "run"]):
        command, variables = [sys.executable, "-m", "hcddl", *arguments], os.environ | {"HCDDL_PYTHON": "components.py"}
        done = subprocess.run(command, cwd=project, env=variables, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stderr
    for key in ("commits", "weight_digest", "trace_digest", "staleness"):
        assert summary("run")[key] == summary("whole")[key], key
