"""`hcddl.load` opens the directories of earlier releases and refuses those of newer ones."""

import shutil
from pathlib import Path

import pytest

import hcddl

STORED = Path(__file__).resolve().parents[2] / "tests" / "compat"


@pytest.mark.parametrize("release", ["ee39709", "8a7e745"])
def test_earlier_releases_load(release):
    run = hcddl.load(STORED / release / "finished" / "sync")
    assert run.metrics["accuracy"][-1].as_py() == run.accuracy
    assert hcddl.load(STORED / release / "study" / "whole").runs.num_rows == 6


@pytest.mark.parametrize(("stored", "file"), [("finished/sync", "provenance.json"), ("study/whole", "study.json")])
def test_a_newer_release_is_refused(tmp_path, stored, file):
    copy = shutil.copytree(STORED / "8a7e745" / stored, tmp_path / "copy")
    (copy / file).write_text('{"format": 99}')
    with pytest.raises(hcddl.HcddlError, match=f"{file}.*newer release"):
        hcddl.load(copy)
