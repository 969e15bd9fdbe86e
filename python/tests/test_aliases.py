"""Standard names in Python, and users' components that are named like an alias."""

import numpy as np
import pytest

import hcddl

BASE = {"topology": "flat(5)", "model": "softmax", "training": {"rounds": 2, "batch_size": 8}}


def test_dataset_is_another_name_for_data():
    new = hcddl.simulate({**BASE, "data": "blobs"}, dataset="digits")
    old = hcddl.simulate({**BASE, "dataset": "blobs"}, data="digits")
    assert new.summary.weight_digest == old.summary.weight_digest == hcddl.simulate(BASE).summary.weight_digest
    with pytest.raises(TypeError, match="pass one of them"):
        hcddl.simulate(BASE, data="digits", dataset="digits")


def test_a_registered_aggregator_keeps_its_name_and_options(tmp_path):
    seen = set()

    @hcddl.aggregator
    def multi_krum(updates, weights, model, *, f=0):
        seen.add(f)
        return np.mean(updates, axis=0)

    hcddl.simulate(BASE, set={"tiers.global.aggregator": {"name": "multi_krum", "f": 4}}, out=tmp_path / "run")
    assert seen == {4}
    assert "multi_krum" in (tmp_path / "run" / "plan.yml").read_text()
