"""One objective decides a run's sentence, a study's answer, the report, `predict` and the verdict on federating."""

import json
import random
import re

import numpy as np
import pytest
import torch
from torch import nn
from torch.utils.data import TensorDataset

import hcddl
import hcddl.test
import hcddl.torch

pytestmark = pytest.mark.filterwarnings("ignore::hcddl.HcddlWarning")
BASE = {"topology": "flat(2)", "tiers": {"global": {"policy": "fedavg"}}, "training": {"rounds": 4}}
SEEDS = {"data": 3, "init": 1, "interleaving": 1}
DEFAULTS = {"classes": "accuracy", "rare": "auroc", "numbers": "mae"}


def write_table(path, task, rows, rng, width=4):
    x = rng.normal(size=(rows, width))
    y = x.sum(1) / width**0.5 + rng.normal(size=rows)
    y = {"classes": y > 0, "rare": y > 1.7, "numbers": 30 + 5 * y}[task]
    path.parent.mkdir(parents=True, exist_ok=True)
    np.savetxt(path, np.c_[x, y], "%.5g", ",", header=",".join([*(f"x{i}" for i in range(width)), "y"]), comments="")
    return str(path)


def table(task, **files):
    role, model = ("target", "linear") if task == "numbers" else ("label", "softmax")
    return {"dataset": {"name": "table", role: "y", **files}, "model": model}


def regret(model, batch):
    return {"miss": 1 - model(batch[0]).softmax(1).gather(1, batch[1][:, None]).mean()}


def own_learner(**options):
    x = torch.randn(5, 48, 4, generator=torch.Generator().manual_seed(0))
    parts = [TensorDataset(one, one[:, :3].argmax(1)) for one in x]
    options = {"metrics": regret, **options}
    return hcddl.torch.learner(lambda: nn.Linear(4, 3), parts[:2], test=parts[2:4], validation=parts[4], **options)


@pytest.mark.parametrize("seed", [*range(8), *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(8, 80))])
def test_every_reader_has_the_same_objective(seed, tmp_path):
    draw, task, given = random.Random(seed), [*DEFAULTS, "own"][seed % 4], {}
    evaluation = {"every": 1, "keep": draw.choice(["last", "best"])}
    scenario = BASE | {"evaluation": evaluation, "seeds": dict.fromkeys(SEEDS, seed)}
    if task == "own":
        name, given = draw.choice(["miss", "val_miss", "client_miss_mean"]), {"learner": own_learner()}
        evaluation |= {"objective": {"minimize": name}, "best": "val_miss"}
    else:
        rng = np.random.default_rng(seed)
        files = {part: write_table(tmp_path / f"{part}.csv", task, 300, rng) for part in ("train", "test")}
        scenario |= table(task, validation=0.2, **files)
        name = DEFAULTS[task]
        if seed % 8 > 3:
            name = "r2" if task == "numbers" else draw.choice(["f1", "balanced_accuracy", "auroc", "accuracy"])
            evaluation |= {"objective": name, "best": f"val_{name}"}
    run = hcddl.simulate(scenario, **given)
    value = run.summary.metrics[name]
    assert f" has {name} {value:.4f}" in run.summary.result["text"]
    assert (run.objective, run.score) == (name, value)
    study = hcddl.study({"scenario": scenario, "seeds": {key: [seed] for key in SEEDS}}, **given)
    (row,) = study.runs.to_pylist()
    assert (row["result.objective"], row["result.score"]) == (name, value)
    assert study.curves[name].to_pylist() == run.metrics[name].to_pylist()
    assert f"| final {name} |" in study.to_markdown().replace("\\_", "_")
    shown = re.search(r">final (\w+)<\D*?(-?[\d.]+)( %)?", run.report().read_text())
    assert (shown[1], float(shown[2]) / (100 if shown[3] else 1)) == (name, pytest.approx(value, abs=1e-3))
    if task != "own":
        scores = json.loads(run.predict(files["test"]).schema.metadata[b"scores"])
        assert scores["objective"] == name
        assert scores["values"] == pytest.approx({key: run.summary.metrics[key] for key in scores["values"]}, abs=1e-4)
        assert scores["intervals"][name] == pytest.approx(run.summary.evaluation["intervals"][name], abs=1e-4)


def test_the_best_model_follows_an_own_metric():
    for direction, version in [("minimize", 4), ("maximize", 1)]:
        evaluation = {"every": 1, "keep": "best", "best": {direction: "val_miss"}}
        run = hcddl.simulate(BASE | {"evaluation": evaluation}, learner=own_learner())
        assert run.summary.result["model"]["version"] == version


def test_a_study_prefers_less_of_an_own_metric():
    scenario = BASE | {"evaluation": {"objective": {"minimize": "miss"}}}
    axes = {"rate": {"still": {"training.optimizer.lr": 1e-6}, "learning": {"training.optimizer.lr": 0.5}}}
    answer = str(hcddl.study({"scenario": scenario, "axes": axes, "seeds": SEEDS}, learner=own_learner()).answer)
    assert "final miss" in answer
    assert "learning wins" in answer


@pytest.mark.parametrize(
    ("key", "value", "message"),
    [
        ("objective", "miss", "whether a higher `miss` is better"),
        ("objective", {"maximize": "loss"}, "a lower `loss` is better"),
        ("objective", {"maximise": "loss"}, "expected a metric"),
        ("objective", {"minimize": "miss"}, "does not measure"),
        ("objective", "mae", "needs a regression"),
        ("objective", "client_accuracy", "client_accuracy_mean"),
        ("best", "auroc", "val_auroc"),
        ("best", "val_auroc", "no validation set"),
    ],
)
def test_mistakes_are_refused(key, value, message):
    with pytest.raises(hcddl.HcddlError, match=message):
        hcddl.simulate(BASE | {"model": "softmax", "evaluation": {key: value}})


def test_a_percentage_meets_no_target():
    learner = own_learner(metrics=lambda model, batch: {"accuracy": 40.0})
    with pytest.warns(hcddl.HcddlWarning, match="0 to 1"):
        run = hcddl.simulate(BASE, learner=learner, set={"training.target_accuracy": 0.75})
    assert run.summary.time_to_target_s is None


def test_an_unmeasured_figure_meets_no_expectation():
    scenario = BASE | {"model": "softmax", "training": {"max_time": "10us"}, "expect": {"staleness_mean_max": 0}}
    with pytest.raises(AssertionError, match="not measured"):
        hcddl.test.Sim(scenario).run()


def test_equal_scores_are_ranked_by_time_with_one_estimate():
    axes = {"network.lan.latency": ["uniform(1ms, 9ms)", "uniform(1s, 9s)"]}
    seeds = {"data": 1, "init": 1, "interleaving": 4}
    study = hcddl.study({"scenario": BASE | {"model": "softmax"}, "axes": axes, "seeds": seeds})
    assert "same final accuracy" in study.answer
    assert "9ms) wins" in study.answer
    typical = np.exp(np.log(study.runs["virtual_time_s"].to_pylist()[4:]).mean())
    shown = re.findall(r"([\d.]+) \[[^]]*\] s", study.to_markdown())[1]
    assert float(shown) == pytest.approx(typical, rel=1e-3)
    assert study.report().read_text().count(f">{shown} [") == 2


def test_personal_models_are_judged_at_the_clients():
    scenario = BASE | {"model": "mlp", "tiers": {"global": {"policy": "fedper"}}}
    assert (
        hcddl.simulate(scenario, set={"partition": {"name": "iid", "test_share": 0.2}}).objective
        == "client_accuracy_mean"
    )
    with pytest.warns(hcddl.HcddlWarning, match="personal models"):
        assert hcddl.simulate(scenario).objective == "accuracy"


def test_further_training_shows_the_score_before():
    first = hcddl.simulate(BASE | {"model": "softmax"})
    second = hcddl.simulate(BASE | {"model": "softmax"}, init_from=first.dir)
    assert f"({first.score:.4f} before training)" in second.summary.result["text"]


@pytest.mark.parametrize("task", ["rare", "numbers"])
def test_deployed_sites_pair_their_gains_as_simulated_ones_do(task, tmp_path):
    rng = np.random.default_rng(0)
    for site in "ab":
        for part, rows in [("train", 100), ("test", 200)]:
            write_table(tmp_path / "sites" / site / f"{part}.csv", task, rows, rng)
    scenario = BASE | table(task, train="train.csv", test="test.csv", validation=0.2)
    scenario |= {"sites": str(tmp_path / "sites"), "evaluation": {"baselines": True, "every": 1, "keep": "best"}}
    runs = hcddl.simulate(scenario), hcddl.deploy(scenario, local=True, out=tmp_path / "run")
    for simulated, deployed in zip(*(run.summary.evaluation["sites"] for run in runs), strict=True):
        low, high = simulated["intervals"][DEFAULTS[task]]
        assert 0 < simulated["gain_margins"][DEFAULTS[task]] < (high - low) / 2
        assert deployed["gain_margins"] == pytest.approx(simulated["gain_margins"])
