"""Runs that a release stored with a Python policy and a server rule go on under its rules."""

import json
import os
import shutil
import socket
import subprocess
import sys
import tarfile
from pathlib import Path

import pytest

import hcddl
from hcddl import _policy_state

RELEASES = Path(__file__).parents[2] / "tests/compat/releases"


def unpacked(release, name, folder):
    with tarfile.open(RELEASES / f"{release}.tar.gz") as archive:
        for entry in archive:
            if not entry.isdir() and entry.name.startswith(f"{name}/"):
                (folder / entry.name).parent.mkdir(parents=True, exist_ok=True)
                with (folder / entry.name).open("wb") as file:
                    shutil.copyfileobj(archive.extractfile(entry), file)
    return folder / name


def succeeds(project, *arguments):
    variables = os.environ | {"HCDDL_PYTHON": next((path.name for path in project.glob("*.py")), "")}
    command = [sys.executable, "-m", "hcddl", *arguments]
    done = subprocess.run(command, cwd=project, env=variables, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr


def summary(run):
    return json.loads((run / "summary.json").read_text())


@pytest.mark.parametrize(
    ("release", "name"),
    [("0.4.0", "python"), ("0.5.0", "python"), ("0.5.0", "algorithms/async_hfl"), ("0.5.0", "algorithms/mifa")],
)
def test_a_run_with_a_policy_and_a_rule_replays_and_resumes(release, name, tmp_path):
    project = unpacked(release, name, tmp_path)
    assert 0 < summary(project / "run")["commits"] < summary(project / "whole")["commits"]
    succeeds(project, "replay", "whole")
    succeeds(project, "sim", "--resume", "run")
    for key in ("commits", "weight_digest", "trace_digest", "staleness"):
        assert summary(project / "run")[key] == summary(project / "whole")[key], key


def test_a_deployment_of_the_readmes_class_replays_and_resumes(tmp_path):
    project = unpacked("0.5.0", "algorithms/cached", tmp_path)
    succeeds(project, "replay", "resumed")
    record = project / "run/deploy.json"
    record.write_text(record.read_text().replace("/tmp/hcddl-project", str(project)))
    deployment = json.loads((project / "run/deployment.json").read_text())
    deployment["settings"]["paced"] = False
    listeners = [socket.create_server(("127.0.0.1", 0)) for _ in deployment["nodes"]]
    for node, listener in zip(deployment["nodes"], listeners, strict=True):
        with listener:
            node["port"] = listener.getsockname()[1]
    for path in (project / "run").rglob("deployment.json"):
        path.write_text(json.dumps(deployment))
    succeeds(project, "deploy", "--resume", "run")
    assert summary(project / "run")["commits"] == summary(project / "resumed")["commits"]
    # The replay computes the policy's state from the start, so it matches only if the stored state was read whole.
    succeeds(project, "replay", "run")


def test_weights_are_stored_as_bytes_and_only_for_a_checkpoint():
    class Remembers(hcddl.Buffered):
        def rule(self, model, updates):
            self.model = model
            stored.append((model.vector.tobytes(), _policy_state.save(self)))
            return updates[0].model

    class NeverSaved(hcddl.Buffered):
        def save(self):
            raise AssertionError("the state was encoded")

    stored = []
    for policy in (Remembers, NeverSaved):
        hcddl.simulate({"topology": "flat(2)", "model": "softmax", "training": {"rounds": 3}}, policy=policy)
    weights, state = stored[-1]
    assert weights in state
    assert len(state) < 1.2 * len(weights)
