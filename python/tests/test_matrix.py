"""Every entry point gives the native model's weights under every algorithm, or is refused before the run.

`UPDATE_DOCS=1` rewrites the manual's table. `WHOLE_MATRIX=1` runs and resumes every pair, instead of a sample.
"""

import functools
import json
import os
import re
import tempfile
from pathlib import Path

import numpy as np
import pytest
from entry_points import ENTRY_POINTS, LR, Task

import hcddl

pytestmark = pytest.mark.filterwarnings("ignore::hcddl.HcddlWarning")

PAGE = Path(__file__).parents[2] / "docs/how-to/train-a-pytorch-model.md"
# A batch holds a whole shard, so that a call of a Flower client is one step.
TASK = Task([12, 20, 9, 16], 20, 5)
SCENARIO = {
    "topology": "flat(4)",
    "training": {"rounds": 5},
    "devices": {
        "default": {"name": "fixed", "step_time": "1s"},
        "slowdown": {"worker2": 1.37, "worker3": 1.71, "worker4": 2.93},
    },
}
FEDAVG = {"tiers": {"global": {"policy": "fedavg"}}}


def built_in(kind):
    names = [row["name"] for row in json.loads(hcddl.command("list", kind, "--json"))[kind]]
    return [name for name in names if hcddl._hcddl.is_built_in(kind, name)]


POLICIES, PEERS = built_in("policies"), built_in("peers")
# Fragments are ranges of the flat vector, whose order differs between the frameworks. Its halves are the same.
OPTIONS = {"streaming_diloco": {"fragments": 2}}


def attempt(entry, changes, **options):
    with tempfile.TemporaryDirectory() as folder:
        try:
            run = getattr(TASK, entry)(
                SCENARIO, set=changes, **{"threads": 1, "out": f"{folder}/run", "check": True, **options}
            )
        except hcddl.ScenarioError:
            assert not os.listdir(folder)
            return None
        return {name: np.array(values) for name, values in TASK.weights(run).items()}, run.summary


def assert_close(found, expected, entry):
    for name, values in expected.items():
        np.testing.assert_allclose(found[name], values, atol=1e-5, rtol=0, err_msg=f"{entry}: {name}")


@functools.cache
def settings(algorithm):
    """The changes that select it, and whether it had to be told to take deltas."""
    changes = {"training.local.steps": 2, "training.optimizer": {"name": "sgd", "lr": LR}}
    choice = {"name": algorithm, **OPTIONS.get(algorithm, {})}
    if algorithm in PEERS:
        return changes | {"topology": "ring(4)", "peers.algorithm": choice}, False
    changes["tiers.global.policy"] = choice
    takes_gradients = attempt("native", changes) is None
    return changes | ({"training.update": "delta"} if takes_gradients else {}), takes_gradients


def sample(algorithm, entries):
    """The algorithms take turns among the entry points."""
    is_whole = algorithm in ("fedavg", "fedbuff") or os.environ.get("WHOLE_MATRIX")
    return entries if is_whole else [entries[(POLICIES + PEERS).index(algorithm) % len(entries)]]


@functools.cache
def row(algorithm):
    changes, takes_gradients = settings(algorithm)
    native, cells = attempt("native", changes), []
    assert native or algorithm in PEERS, TASK.native(SCENARIO, set=changes)
    for entries in (sample(algorithm, alike) for alike in ENTRY_POINTS.values()):
        found = {entry: result for entry in entries if (result := attempt(entry, changes))}
        assert list(found) in ([], entries)
        for entry, (weights, _) in found.items():
            assert_close(weights, native[0], entry)
        cells.append("refused" if not found else "with deltas" if takes_gradients else "yes")
    return tuple(cells)


@pytest.mark.parametrize("algorithm", POLICIES + PEERS)
def test_the_weights_are_native_or_the_run_is_refused(algorithm):
    assert row(algorithm)[0] != "refused" or attempt("native", settings(algorithm)[0]) is None


def test_the_manual_has_the_table():
    rows = {}
    for algorithm in POLICIES + PEERS:
        rows.setdefault(row(algorithm), []).append(f"`{algorithm}`")
    lines = [
        ["Algorithms", *ENTRY_POINTS],
        ["---"] * 4,
        *([", ".join(rows[cells]), *cells] for cells in sorted(rows, reverse=True)),
    ]
    table = "".join(f"| {' | '.join(line)} |\n" for line in lines)
    if os.environ.get("UPDATE_DOCS"):
        PAGE.write_text(re.sub(r"(?m)^\| Algorithms .*\n(\|.*\n)*", table, PAGE.read_text()))
    assert f"\n{table}\n" in PAGE.read_text()


@pytest.mark.parametrize("policy", POLICIES)
def test_logging_processes_and_a_resume_change_nothing(tmp_path, policy):
    changes = settings(policy)[0] | {"evaluation.every": 1}
    working = [
        entry for entries, cell in zip(ENTRY_POINTS.values(), row(policy)) if cell != "refused" for entry in entries
    ]
    # Starting the processes takes longer than all the rest.
    threads = 2 if policy == "fedavg" or os.environ.get("WHOLE_MATRIX") else 1
    for entry in sample(policy, working):
        whole, options = attempt(entry, changes)[1], {"out": tmp_path / entry, "threads": threads}
        part = attempt(entry, changes, tensorboard=True, on_round=lambda row: row["version"] == 2, **options)[1]
        resumed = attempt(entry, changes, resume=True, **options)[1]
        assert part.reason == "Interrupted", entry
        assert (resumed.weight_digest, resumed.trace_digest) == (whole.weight_digest, whole.trace_digest), entry


@pytest.mark.parametrize("entry", ["flower_strategy", "flower_app", "own_loader"])
def test_the_entry_points_with_rounds_of_their_own_give_fedavg(entry):
    plain, logged = (getattr(TASK, entry)(SCENARIO | FEDAVG, threads=n, tensorboard=n == 2) for n in (1, 2))
    assert_close(TASK.weights(plain), TASK.weights(TASK.native(SCENARIO | FEDAVG)), entry)
    assert (plain.summary.weight_digest, plain.summary.trace_digest) == (
        logged.summary.weight_digest,
        logged.summary.trace_digest,
    )
    assert list((logged.dir / "tensorboard").iterdir())


@pytest.mark.parametrize("entry", ["flower_clients", "numpy_clients"])
def test_compression_leaves_running_statistics_alone(entry):
    scenario = SCENARIO | FEDAVG | {"training": {"rounds": 1}}
    plain, coded = (
        TASK.weights(getattr(TASK, entry)(scenario, set=more, threads=1))
        for more in ({}, {"tiers.global.compression.up": "qsgd(2)"})
    )
    assert all(np.array_equal(plain[name], coded[name]) == ("running" in name) for name in plain)


@pytest.mark.parametrize("device", ["pi-4b", "pi-5"])
@pytest.mark.parametrize(("batch", "width"), [(16, 128), (64, 512)])
def test_the_same_work_takes_the_same_virtual_time(device, batch, width):
    task = Task([10 * batch, 40 * batch], batch, width)
    scenario = {"topology": "flat(2)", "training": {"rounds": 2}, "devices": {"default": device}, **FEDAVG}
    entries = [
        "native",
        *(one for own in ENTRY_POINTS.values() for one in own),
        "own_loader",
        "flower_strategy",
        "flower_app",
    ]
    times = {entry: getattr(task, entry)(scenario, threads=1).summary.virtual_time_s for entry in entries}
    assert max(times.values()) < 1.5 * min(times.values()), " ".join(
        f"{entry} {time:.4f}" for entry, time in times.items()
    )
