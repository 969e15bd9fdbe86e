"""The cases on Slurm that take too long for CI."""

import shutil
from pathlib import Path

import cases
import pytest
from cases import SLURM


def test_the_whole_stragglers_study_survives_a_killed_worker():
    assert "resubmitted" in cases.survives_a_kill(SLURM, [cases.STRAGGLERS], after=150)


def test_an_exception_stops_the_study():
    cases.reports_an_exception(SLURM)


def test_a_crashing_run_fails_and_is_retried_by_the_next_command():
    cases.gives_up_on_a_crashing_run(SLURM)


@pytest.mark.parametrize("release", ["ee39709", "8a7e745", "0.2.0", "0.3.0"])
def test_a_study_of_a_release_continues_with_its_defaults(release):
    shutil.unpack_archive(cases.ROOT / f"tests/compat/releases/{release}.tar.gz", "stored")
    stored = Path("stored/study")
    for out, engine in (("here", []), ("there", SLURM)):
        shutil.copytree(stored / "half", out)
        cases.study(stored / "study.yml", *engine, out=out)
    cases.assert_same_tables()


def test_results_that_arrive_while_detached_are_collected():
    first = cases.start(cases.small(), *SLURM, "--sbatch=--begin=now+3")
    cases.until(Path("there/slurm/tasks.json").exists, first)
    first.kill()
    cases.finish(first, -9)
    cases.until(lambda: cases.finished() + len(list(Path("there/slurm/bundle/results").glob("[01]"))) == 2)
    assert "submitted job" not in cases.study("study.yml", *SLURM) and cases.finished() == 2
