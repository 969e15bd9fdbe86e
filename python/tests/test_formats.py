"""`hcddl.load` opens the directories of earlier releases and refuses those of newer ones."""

import shutil
from pathlib import Path

import pytest

import hcddl

STORED = Path(__file__).resolve().parents[2] / "tests" / "compat" / "releases"


@pytest.mark.parametrize("release", ["ee39709", "8a7e745", "0.2.0", "0.3.0"])
def test_earlier_releases_load(tmp_path, release):
    shutil.unpack_archive(STORED / f"{release}.tar.gz", tmp_path)
    run = hcddl.load(tmp_path / "finished" / "sync")
    assert run.metrics["accuracy"][-1].as_py() == run.accuracy
    assert hcddl.load(tmp_path / "study" / "whole").runs.num_rows == 6


@pytest.mark.parametrize(("stored", "file"), [("finished/sync", "provenance.json"), ("study/whole", "study.json")])
def test_a_newer_release_is_refused(tmp_path, stored, file):
    shutil.unpack_archive(STORED / "8a7e745.tar.gz", tmp_path)
    copy = tmp_path / stored
    (copy / file).write_text('{"format": 99}')
    with pytest.raises(hcddl.HcddlError, match=f"{file}.*newer release"):
        hcddl.load(copy)
