"""The cases on Ray that take too long for CI."""

import subprocess
import sys
from pathlib import Path

import cases
from cases import RAY, write

SCRIPT = """
import torch, hcddl, hcddl.torch
from net import Net

x = torch.randn(256, 8)
hcddl.torch.learner(Net(), torch.utils.data.TensorDataset(x, (x.sum(1) > 0).long()), name="mine", flops="measure")

@hcddl.torch.model
def one_layer():
    return torch.nn.Sequential(torch.nn.Flatten(), torch.nn.Linear(64, 10))

hcddl.study("study.yml", on=hcddl.Ray("127.0.0.1:6379"), out="there")
hcddl.study("study.yml", out="here")
"""
NET = """
from torch import nn

class Net(nn.Sequential):
    def __init__(self):
        super().__init__(nn.Linear(8, 16), nn.ReLU(), nn.Dropout(0.1), nn.Linear(16, 2))
"""


def test_pytorch_models_of_a_script():
    write("net.py", NET)
    axes = "axes: {kind: {own data: {learner: mine}, digits: {model: one_layer}}}\n"
    seeds = "seeds: {data: 2, init: 2, interleaving: 1}"
    write("study.yml", "scenario: {topology: flat(2), training: {rounds: 10}}\n" + axes + seeds)
    subprocess.run([sys.executable, write("train.py", SCRIPT)], check=True)
    cases.assert_same_tables()
    assert Path("there/runs.csv").read_text().count(",finished,") == 8
    assert not list(Path("/run/tmp").rglob("hcddl-*"))


def test_a_local_instance_contacts_no_other_host(monkeypatch):
    def unroutable():
        names, counts = (line.split() for line in Path("/proc/net/snmp").read_text().splitlines()[:2])
        return counts[names.index("OutNoRoutes")]

    for name in ("USAGE_STATS_ENABLED", "ENABLE_WINDOWS_OR_OSX_CLUSTER", "AUTH_MODE", "AUTH_TOKEN", "TMPDIR"):
        monkeypatch.delenv(f"RAY_{name}")
    before = unroutable()
    cases.study(cases.small(), out="here")
    assert "started a local instance" in cases.study("study.yml", "--on", "ray")
    cases.assert_same_tables()
    assert unroutable() == before


def test_a_run_gets_its_gpu():
    options = cases.plugin("assert os.environ['CUDA_VISIBLE_DEVICES'] == '0' and '/second/' in os.getcwd()")
    cases.study("study.yml", *RAY, "--gpus-per-run", "0.5", **options)


def test_another_version_is_refused():
    cases.refuses_another_version(RAY)


def test_an_exception_stops_the_study():
    cases.reports_an_exception(RAY)


def test_a_crashing_run_fails_and_is_retried_by_the_next_command():
    cases.gives_up_on_a_crashing_run(RAY)


# Last, because the node does not come back.
def test_the_whole_stragglers_study_survives_a_killed_node():
    cases.survives_a_kill(RAY, [cases.STRAGGLERS], after=150, victim="--node-name=second")


def test_tuning_gives_the_local_result():
    cases.tunes_as_locally(cases.RAY)
