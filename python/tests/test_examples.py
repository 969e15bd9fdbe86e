"""The shipped examples, outside a checkout."""

import pytest

import hcddl


def test_an_example_runs_like_its_original(tmp_path, monkeypatch, scenarios):
    monkeypatch.chdir(tmp_path)
    assert "studies/churn" in hcddl.examples()
    files = [hcddl.init(example="three_tier"), scenarios / "three_tier.yml"]
    copy, original = (hcddl.simulate(file, set={"training.rounds": 1}) for file in files)
    assert copy.summary.weight_digest == original.summary.weight_digest
    with pytest.raises(hcddl.HcddlError, match="exists"):
        hcddl.init(example="ring")
    with pytest.raises(hcddl.HcddlError, match="did you mean `ring`"):
        hcddl.init("other.yml", example="rign")
