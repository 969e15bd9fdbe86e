"""A study's answer in Python."""

import numpy as np
import pytest
import scipy.stats

import hcddl

SCENARIO = {"topology": "flat(2)", "model": "softmax", "training": {"rounds": 200, "target_accuracy": 0.6}}


def test_the_figure_and_the_interval_follow_from_the_runs(tmp_path):
    axes = {"network.lan.latency": ["50ms", "1ms"], "tiers.global.policy": {r"_$\x$": "sync", "b": "async"}}
    # Only then are the times exact, and the interval is that of the seeds alone.
    exact = SCENARIO | {"evaluation": {"every": 1}}
    study = hcddl.study({"scenario": exact, "axes": axes, "seeds": {"data": 4, "init": 1, "interleaving": 1}})
    logs = np.log(study.runs["time_to_target_s"].to_numpy()).reshape(2, 2, 4)
    low, high = np.exp(scipy.stats.ttest_rel(logs[0, 0], logs[0, 1]).confidence_interval(0.975))
    factor = np.exp(np.mean(logs[0, 0] - logs[0, 1]))
    text = study.answer.split(f"With latency = 50ms: b wins. It is {factor:.2f} [")[1].split("]")[0]
    assert [float(end) for end in text.split(",")] == pytest.approx([low, high], abs=0.006)
    figure = study.plot()
    figure.savefig(tmp_path / "figure.svg")
    assert figure.get_figwidth() == 3.4 and len(figure.legends[0].texts) == 2
    for method, line in enumerate(figure.axes[0].lines):
        assert line.get_xdata() == pytest.approx([0.001, 0.05])
        assert line.get_ydata() == pytest.approx(np.exp(logs[::-1, method].mean(axis=1)))
    assert r"\_\$\textbackslash{}x\$" in study.to_latex() and r"\_\$\\x\$" in study.to_markdown()


def test_a_study_is_deployed(tmp_path):
    file = {"scenario": SCENARIO | {"training": {"rounds": 15}}, "seeds": {"data": 1, "init": 1, "interleaving": 1}}
    measured = hcddl.study(file, on=hcddl.Devices(), out=tmp_path / "out")
    assert measured.runs["weight_digest"] == hcddl.study(file).runs["weight_digest"]
    assert (tmp_path / "out/deployments/0/deployment.json").is_file()
