"""The trace of a run, and what a terminal shows of its result."""

import contextlib
import json
import logging
import os
import pty
import re
import subprocess
import sys
import termios
from pathlib import Path

import numpy as np
import pytest

import hcddl

ROOT = Path(__file__).parents[2]
SCREENS = ROOT / "tests/snapshots/screens.txt"
HCDDL = [sys.executable, "-m", "hcddl"]
POLICY = """import hcddl
@hcddl.policy
class Damped(hcddl.Buffered):
    def weight(self, update):
        return 0.5 / (1 + update.staleness)
"""
TREE = """topology: {name: tree, fanout: [2, 2]}
model: softmax
python: damped.py
tiers: {global: {policy: damped}, local: {policy: damped}}
injections: [{where: global, add: 20ms}]
training: {rounds: 8}
"""


def command(folder, *words, **variables):
    (folder / "damped.py").write_text(POLICY)
    (folder / "tree.yml").write_text(TREE)
    return subprocess.run(
        [*HCDDL, *words], cwd=folder, env=os.environ | variables, capture_output=True, text=True, check=True
    )


def simulated(folder, *words, **variables):
    done = command(folder, "sim", "tree.yml", "--log-format=json", *words, **variables)
    return [line for line in map(json.loads, done.stderr.splitlines()) if "topic" not in line]


@pytest.mark.parametrize("is_deployed", [False, True])
def test_the_trace_alone_gives_commits_staleness_and_bytes(is_deployed, tmp_path):
    if is_deployed:
        keys = "--set=deploy={log: debug, log_format: json}"
        command(tmp_path, "deploy", "tree.yml", "--local", "--out=run", keys)
        logs = [path.read_text().splitlines() for path in tmp_path.glob("run/nodes/*/log.txt")]
        trace = [json.loads(line) for lines in logs for line in lines]
    else:
        trace = simulated(tmp_path, "-vv", "--out=run")
    summary = hcddl.Run(tmp_path / "run").summary

    def events(message, **fields):
        return [line for line in trace if line.items() >= {"message": message, **fields}.items()]

    commits = events("commit", node="global")
    staleness = [value for commit in commits for value in commit["staleness"]]
    assert len(commits) == summary.commits == 8
    assert (np.mean(staleness), max(staleness)) == (summary.staleness["mean"], summary.staleness["max"])
    assert max(staleness) > 0
    weights = [verdict["weights"][0] for verdict in events("verdict", node="global") if "fold" in verdict]
    assert weights == [commit["weights"][0] for commit in commits] == pytest.approx(0.5 / (1 + np.array(staleness)))
    # The names sort by depth: global, local, worker.
    for total, is_up in [(summary.bytes_up, True), (summary.bytes_down, False)]:
        assert sum(sent["bytes"] for sent in events("send") if (sent["from"] > sent["to"]) == is_up) == total
    assert sum(job["steps"] for job in events("end", kind="train")) == summary.gradient_steps
    for got in events("receive", kind="update"):
        assert got["injection_s"] == (0.02 if got["to"] == "global" else 0)
        assert got.get("link_s", 0) + got["queue_s"] + got["injection_s"] == pytest.approx(got["delay_s"])


def test_a_delay_is_divided_into_link_and_queue(tmp_path):
    network = "--set=network={lan: {latency: 3ms, bandwidth: 1Mbps}, contention: fifo}"
    trace = simulated(tmp_path, network, "--set=training.rounds=1", RUST_LOG="hcddl::message=debug")
    first, second = [line for line in trace if line["message"] == "receive" and line["from"] == "local1"][:2]
    assert first["link_s"] == second["link_s"] == pytest.approx(0.003 + 8e-6 * first["bytes"], rel=0.1)
    assert (first["queue_s"], second["queue_s"]) == pytest.approx((0, first["link_s"] - 0.003), abs=1e-6)


def test_filters_choose_targets_and_nodes_and_change_no_digest(tmp_path):
    def heard(out, **variables):
        return {(line["target"], line["node"]) for line in simulated(tmp_path, f"--out={out}", **variables)}

    assert heard("a") == set()
    assert heard("b", RUST_LOG="hcddl::policy[node{name=local2}]=debug") == {("hcddl::policy", "local2")}
    assert {node for _, node in heard("c", RUST_LOG="[node{name=worker3}]=debug")} == {"worker3"}
    assert {target for target, _ in heard("d", RUST_LOG="debug", HCDDL_LOG="info")} == {"hcddl::commit"}
    summaries = [hcddl.Run(tmp_path / out).summary for out in "abcd"]
    assert len({(summary.trace_digest, summary.weight_digest) for summary in summaries}) == 1


def test_python_hears_runs_and_studies_through_logging(caplog):
    scenario = {"topology": "flat(2)", "model": "softmax", "training": {"rounds": 30}}
    with caplog.at_level(logging.DEBUG, "hcddl.commit"):
        hcddl.simulate(scenario)
        assert [record.fields["version"] for record in caplog.records] == list(range(1, 31))
        caplog.clear()
        hcddl.study({"scenario": scenario, "seeds": {"data": 3, "init": 1, "interleaving": 1}}, threads=2)
    hcddl.simulate(scenario)
    assert sorted(record.fields["run"] for record in caplog.records) == sorted([0, 1, 2] * 30)


def screen(folder, line, width=100):
    ours, theirs = pty.openpty()
    termios.tcsetwinsize(theirs, (40, width))
    variables, shown = os.environ | {"NO_COLOR": "1", "TERM": "dumb"}, b""
    with subprocess.Popen([*HCDDL, *line.split()], cwd=folder, env=variables, stdout=theirs, stderr=theirs) as process:
        os.close(theirs)
        with contextlib.suppress(OSError):
            while part := os.read(ours, 4096):
                shown += part
    os.close(ours)
    assert process.returncode == 0, shown
    # These depend on the build and on the machine.
    text = re.sub(r"(?m)^(memory, |\w+: .*development build).*\n( .*\n)*", "", shown.decode().replace("\r", ""))
    assert max(map(len, text.splitlines())) <= width, text
    return text


def test_screens_fit_a_terminal(tmp_path):
    """`UPDATE_DOCS=1` writes the snapshot."""
    (tmp_path / "tree.yml").write_text(re.search(r"(?s)```yaml.*?\n(.*?)```", (ROOT / "README.md").read_text())[1])
    for name, text in re.findall(r'(?s)```yaml title="(.*?)"\n(.*?)```', (ROOT / "docs/tutorial.md").read_text()):
        (tmp_path / name).write_text(text)
    lines = ["sim tree.yml --out runs/20270101T120000Z-tree", "check tree.yml", "study study.yml --out study -q"]
    screens = [screen(tmp_path, line) for line in [*lines, f"{lines[2]} --details"]]
    assert len(screens[0].splitlines()) <= 15
    assert "weight digest" in screen(tmp_path, "sim tree.yml --details", width=50)
    if os.environ.get("UPDATE_DOCS"):
        SCREENS.write_text("\n".join(screens))
    assert "\n".join(screens) == SCREENS.read_text()
