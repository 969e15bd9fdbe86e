"""Flower's clients as the learner of a study, a test and a deployment."""

import flower_apps
import numpy as np
import pytest
from flower_apps import IDEAL, client_app, count_calls, model

import hcddl.flower
from hcddl.flower import FlowerClients

SCENARIO = IDEAL | {"topology": "flat(3)", "training": {"rounds": 3}}
SEEDS = {"data": 1, "init": 1, "interleaving": 2}
partitions = None


def test_each_run_of_a_study_is_that_of_the_clients_alone():
    app = client_app(count_calls, lambda w, context: {"loss": float(context.state.get("seen", {"calls": 0})["calls"])})
    axes = {"tiers.global.policy": ["fedavg", "fedasync", "fedbuff(2)"]}
    study = hcddl.study({"scenario": SCENARIO, "axes": axes, "seeds": SEEDS}, learner=FlowerClients(app, model(0)))
    for run in study.runs.to_pylist():
        sets = {
            "tiers.global.policy": run["tiers.global.policy"],
            "seeds": SEEDS | {"interleaving": run["interleaving_seed"]},
        }
        alone = hcddl.flower.simulate(app, SCENARIO, initial_arrays=model(0), set=sets)
        assert run["weight_digest"] == alone.summary.weight_digest
    assert study.runs["loss"].to_pylist()[:2] == [3, 3]


def test_a_study_varies_the_configuration_and_meets_no_cache_of_another_run(tmp_path):
    def fit(w, context, config):
        global partitions
        partitions = partitions or context.node_config["num-partitions"]
        return w + config["lr"] * partitions

    hcddl.learner(FlowerClients(client_app(fit), model(0), config={"lr": 0}), name="app")
    axes = {"topology": ["flat(2)", "flat(3)"], "learner.config.lr": [1, 10]}
    study = {"scenario": SCENARIO | {"learner": "app"}, "axes": axes, "seeds": {"repeats": 1}}
    assert hcddl.study(study, out=tmp_path).runs["loss"].to_pylist() == pytest.approx([6, 60, 9, 90])
    with pytest.raises(hcddl.ScenarioError, match="has no key `rate`"):
        hcddl.simulate(study["scenario"], set={"learner.config.rate": 1})
    hcddl.learner(FlowerClients(client_app(count_calls), model(0), config={"lr": 0}), name="app")
    with pytest.raises(hcddl.HcddlError, match="changed since these results"):
        hcddl.study(study, out=tmp_path)


def test_a_test_and_a_deployment_give_the_simulated_weights(tmp_path):
    clients = FlowerClients(client_app(lambda w, *more: flower_apps.count_calls(w, *more) + np.random.rand()), model(0))
    expected = hcddl.simulate(SCENARIO, learner=clients).summary.weight_digest
    assert hcddl.test.Sim(SCENARIO).set("learner", clients).run().summary.weight_digest == expected
    with pytest.warns(hcddl.HcddlWarning, match="every client's `evaluate`|ignore"):
        run = hcddl.deploy(SCENARIO, learner=clients, local=True, out=tmp_path, set={"deploy.start_timeout": "5min"})
    assert run.summary.weight_digest == expected


def test_a_bare_app_is_told_what_to_write():
    with pytest.raises(TypeError, match=r"FlowerClients\(app, initial_arrays\)"):
        hcddl.simulate(SCENARIO, learner=client_app())
