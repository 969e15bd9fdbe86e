"""The small cases on Slurm."""

import signal
import subprocess

import cases
import pytest
from cases import SLURM

import hcddl


def queue():
    return subprocess.check_output(["squeue", "--noheader", "--format=%F %k"], text=True).splitlines()


def test_a_killed_task_is_resubmitted():
    arguments = [cases.STRAGGLERS, "--set", "seeds={data: 1, init: 1, interleaving: 1}"]
    notes = cases.survives_a_kill(SLURM, arguments, after=0)
    assert "an array of size 2" in notes and "resubmitted" in notes


def test_jobs_outlive_the_terminal_and_ctrl_c_cancels_them():
    first = cases.start(cases.endless(), *SLURM, "--sbatch=--comment=it's $mine")
    cases.until(lambda: cases.finished() == 1, first)
    first.send_signal(signal.SIGHUP)
    cases.finish(first, -signal.SIGHUP)
    (job,) = set(queue())
    assert job.endswith(" it's $mine")
    second = cases.start("study.yml", *SLURM, SQUEUE_STATES="PENDING")
    notes = next(line for line in second.stderr if line.startswith("slurm"))
    assert f"attached to job {job.split()[0]}" in notes and set(queue()) == {job}
    cases.press_ctrl_c(second)
    cases.until(lambda: not queue())


def test_another_version_is_refused():
    cases.refuses_another_version(SLURM)


def test_a_refusal_by_sbatch_is_shown():
    assert "invalid partition" in cases.study(cases.small(), *SLURM, "--sbatch=-pabsent", code=1)


def test_python_sends_its_components():
    hcddl.aggregator(lambda updates, weights, model: updates[-1], name="last")
    file = cases.small("tiers: {global: {policy: sync, aggregator: last}}")
    with pytest.raises(hcddl.HcddlError, match="needs `out`"):
        hcddl.study(file, on="slurm")
    hcddl.study(file, out="here")
    hcddl.study(file, on=hcddl.Slurm(cpus_per_run=2), threads=1, out="it's 5%j $HOME")
    cases.assert_same_tables("it's 5%j $HOME")


def test_tuning_gives_the_local_result():
    cases.tunes_as_locally(SLURM)


def test_a_flower_app_gives_the_local_results():
    cases.runs_a_flower_app(SLURM)
