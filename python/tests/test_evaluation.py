"""The metrics, from sums and histograms, against scikit-learn on the individual predictions."""

import json

import numpy as np
import pandas as pd
import pytest
from sklearn import metrics

import hcddl

SITES = {"east": 150, "north": 60, "south": 90}


def train(folder, classes, at_sites):
    """A run, its test rows, and the model's outputs for them, computed here. No classes means a regression."""
    rng = np.random.default_rng(classes)
    parts = {}
    for name in ("train", "test"):
        site = np.repeat(list(SITES), list(SITES.values()))
        x = rng.normal(size=(len(site), 4)) + (site == "north")[:, None] * [1, 0, 0, 0]
        noisy = x + rng.normal(size=x.shape)
        rows = pd.DataFrame(x, columns=list("abcd"), index=site)
        parts[name] = rows.assign(y=noisy[:, :classes].argmax(1) if classes else 5000 + 300 * noisy[:, 0])
        parts[name].to_csv(folder / f"{name}.csv", index=False)
        for site in SITES:
            (folder / "sites" / site).mkdir(parents=True, exist_ok=True)
            parts[name].loc[site].to_csv(folder / "sites" / site / f"{name}.csv", index=False)
    scenario = {
        "topology": "flat(3)",
        "model": "softmax" if classes else "linear",
        "data": {"name": "table", "train": "train.csv", "test": "test.csv", "label" if classes else "target": "y"},
        "tiers": {"global": {"policy": "fedavg"}},
        "training": {"rounds": 10},
        "evaluation": {"baselines": at_sites},
        **({"sites": "sites"} if at_sites else {}),
    }
    (folder / "s.yml").write_text(json.dumps(scenario))
    run = hcddl.simulate(folder / "s.yml")
    mean, std = parts["train"].mean(), parts["train"].std(ddof=0)
    bias, weight = sorted(run.weights.values(), key=np.ndim)
    outputs = ((parts["test"] - mean) / std)[list("abcd")].to_numpy() @ weight + bias
    return run, parts["test"], outputs if classes else outputs * std.y + mean.y


def compare(got, truth, outputs):
    if outputs.shape[1] == 1:
        assert got["mae"] == pytest.approx(metrics.mean_absolute_error(truth, outputs), rel=1e-5)
        assert got["r2"] == pytest.approx(metrics.r2_score(truth, outputs), abs=1e-5)
        return
    binary, predicted = outputs.shape[1] == 2, outputs.argmax(1)
    scores = np.exp(outputs) / np.exp(outputs).sum(1, keepdims=True)
    assert got["auroc"] == pytest.approx(
        metrics.roc_auc_score(truth, scores[:, 1] if binary else scores, multi_class="ovr"), abs=2e-3
    )
    assert got["accuracy"] == pytest.approx(metrics.accuracy_score(truth, predicted))
    assert got["f1"] == pytest.approx(metrics.f1_score(truth, predicted, average="binary" if binary else "macro"))
    assert got["balanced_accuracy"] == pytest.approx(metrics.balanced_accuracy_score(truth, predicted))


@pytest.mark.parametrize("at_sites", [False, True])
@pytest.mark.parametrize("classes", [0, 2, 3])
def test_metrics_agree_with_scikit_learn(tmp_path, classes, at_sites):
    run, test, outputs = train(tmp_path, classes, at_sites)
    compare(run.summary.metrics, test.y, outputs)
    if classes:
        assert run.confusion_matrix.tolist() == metrics.confusion_matrix(test.y, outputs.argmax(1)).tolist()
    if not at_sites:
        with pytest.raises(hcddl.HcddlError, match="has no sites"):
            _ = run.sites
        return
    sites = run.sites.to_pylist()
    assert {site["name"]: site["test_samples"] for site in sites} == SITES
    for site in sites:
        own = test.index == site["name"]
        compare(site, test.y[own], outputs[own])
        assert len({site["loss"], site["alone_loss"], site["pooled_loss"]}) == 3
    page = run.report().read_text()
    assert "Was federating worth it?" in page and "north alone" in page
