"""Apps in a directory, from Python and from the command line."""

import json
import sys
from pathlib import Path

import pytest
from flower_apps import IDEAL

import hcddl.flower
from hcddl import _flower_cli, _flower_version

PROJECT = """
[project]
name = "sums"
[tool.flwr.app.components]
serverapp = "sums:server"
clientapp = "sums:client"
[tool.flwr.app.config]
rounds = 1
step.size = 1
[tool.flwr.federations]
default = "local"
local.options.num-supernodes = 2
"""
CODE = """
from flower_apps import client_app, model
from flwr.serverapp import ServerApp
from flwr.serverapp.strategy import FedAvg

server, runs = ServerApp(), []
client = client_app(lambda w, context, _: w + context.run_config["step.size"] * int(context.node_config.get("x", 1)))

@server.main()
def main(grid, context):
    print("the app's own output")
    FedAvg().start(grid, model(len(runs)), context.run_config["rounds"])
    runs.append(1)
"""


@pytest.fixture
def app(tmp_path):
    (tmp_path / "pyproject.toml").write_text(PROJECT)
    (tmp_path / "sums.py").write_text(CODE)
    (tmp_path / "flower_apps.py").write_text(Path(__file__).with_name("flower_apps.py").read_text())
    return tmp_path


def test_the_command_and_the_call_agree(app, program):
    options = {"run_config": {"rounds": 2, "step": {"size": 3}}, "node_config": {"x": "1{partition-id}"}}
    called = hcddl.flower.run_app(app, IDEAL, threads=1, **options)
    assert called.weights["w"] == pytest.approx([2 * 3 * (10 + 2 * 11) / 3])
    flags = ["--run-config", "rounds=2 step.size=3", "--node-config", 'x="1{partition-id}"', "--python", sys.executable]
    summary = json.loads(
        program("flower", app, "--scenario", called.dir / "plan.yml", "--out", app / "run", "--json", *flags)
    )
    assert summary == vars(called.summary) | {"wall_time_s": summary["wall_time_s"]}


@pytest.mark.parametrize("config", [{"x": 3, "worker2": {"x": 6}}, lambda partition: {"x": 3 + 3 * partition}])
def test_each_node_has_its_config_and_each_run_fresh_modules(app, config):
    for _ in range(2):
        assert hcddl.flower.run_app(app, IDEAL, node_config=config, threads=1).weights["w"] == pytest.approx([5])


@pytest.mark.parametrize(
    ("old", "new", "options", "message"),
    [
        ("rounds = 1", "rounds = ", {}, "not valid TOML.*line 8"),
        ("rounds = 1", "rounds = [1]", {}, "key rounds"),
        ("serverapp", "server", {}, "serverapp` is missing"),
        ("sums:server", "sums:client", {}, "is a ClientApp; name a ServerApp"),
        ("sums:server", "other:server", {}, "No module named 'other'"),
        ("supernodes = 2", "supernodes = -2", {}, "expected a positive number"),
        ('default = "local"', "", {}, "`num_supernodes=10`"),
        ("", "", {"run_config": {"round": 2}}, "no key `round`.*rounds, step.size"),
        ("", "", {"node_config": {"worker3": {"x": 1}}}, "`worker3` names no worker"),
    ],
)
def test_mistakes_are_named(app, old, new, options, message):
    (app / "pyproject.toml").write_text(PROJECT.replace(old, new))
    with pytest.raises(hcddl.HcddlError, match=message):
        hcddl.flower.run_app(app, out=app / "run", **options)
    assert not (app / "run").exists()


@pytest.mark.parametrize("text", ["rounds", "a=1 b", "name=text", "a=1 a=2"])
def test_no_word_of_a_config_is_skipped(text):
    with pytest.raises(hcddl.HcddlError, match="KEY=VALUE"):
        _flower_cli._config("--run-config", text)


def test_the_stated_versions_are_the_tested_ones():
    oldest, newest = ("{}.{}".format(*one) for one in (_flower_version.OLDEST, _flower_version.NEWEST_TESTED))
    for file, text in {
        "docs/how-to/run-flower-clients.md": f"{oldest} to {newest}",
        "python/pyproject.toml": f"flwr>={oldest}",
        "python/requirements-dev.txt": f"flwr~={newest}",
        "scripts/flower-versions.sh": oldest,
    }.items():
        assert text in (Path(__file__).parents[2] / file).read_text(), file
    with pytest.raises(ImportError, match="too old"):
        _flower_version.check("1.20.0")
    with pytest.warns(hcddl.HcddlWarning, match="not been tested"):
        _flower_version.check("2.0.0")
