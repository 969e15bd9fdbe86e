"""Comparisons under latency and faults are fair on defaults, in a simulation and on devices."""

import pytest

import hcddl

BASE = {
    "topology": "flat(2)",
    "model": "softmax",
    "training": {"rounds": 4, "local": {"steps": 5}},
    "tiers": {"global": {"policy": "fedavg"}},
    "devices": {"workers": "fixed(5ms)", "slowdown": {"worker2": 10}},
}
SEEDS = {"data": 1, "init": 1, "interleaving": 1}


def test_a_deadline_that_all_meet_is_fedavg():
    assert (
        hcddl.simulate(BASE, policy="deadline(9s)").summary.weight_digest == hcddl.simulate(BASE).summary.weight_digest
    )


def test_a_deadline_with_a_server_rate_still_takes_gradients():
    rate = {"tiers.global.optimizer": "sgd(0.5)"}
    with pytest.warns(hcddl.HcddlWarning, match="one averaged gradient"):
        run = hcddl.simulate(BASE, policy="deadline(9s)", set=rate)
    assert run.summary.weight_digest == hcddl.simulate(BASE, policy="sync", set=rate).summary.weight_digest


def test_a_study_says_that_its_methods_do_different_work(tmp_path):
    study = {"scenario": BASE, "axes": {"tiers.global.policy": ["sync", "fedavg"]}, "seeds": SEEDS}
    with pytest.warns(hcddl.HcddlWarning, match="different local work"):
        hcddl.study(study, out=tmp_path / "out")


@pytest.mark.parametrize("policy", ["fedavg", "fedasync"])
def test_a_time_to_target_is_close_or_called_a_bound(policy):
    def result(**evaluation):
        training = {"target_accuracy": 0.8, "max_time": "1min", "local": {"epochs": 2}}
        return hcddl.simulate(BASE | {"training": training, "evaluation": evaluation}, policy=policy).summary.result

    default = result()
    assert default["time_to_target_s"] == pytest.approx(result(every=1)["time_to_target_s"], rel=0.04)
    assert "upper bound" not in default["text"]
    assert "upper bound" in result(every=30)["text"]


@pytest.mark.parametrize(
    ("key", "levels"),
    [
        ("faults.messages", [[{"loss": 0}], [{"loss": 0.5}]]),
        ("faults.messages", [[{"delay": "0s"}], [{"delay": "1s"}]]),
        ("injections", [[{"where": f"random({count})", "slow_down": 3}] for count in (0, 2)]),
    ],
)
def test_a_sweep_starts_at_zero(key, levels, tmp_path):
    study = hcddl.study({"scenario": BASE, "axes": {key: levels}, "seeds": SEEDS}, out=tmp_path / "out")
    zero, other = study.runs["virtual_time_s"].to_pylist()
    assert zero == pytest.approx(hcddl.simulate(BASE).summary.virtual_time_s, rel=1e-3)
    assert other > 1.1 * zero


def test_a_deployment_emulates_its_cluster_or_lists_what_it_ignores(tmp_path):
    scenario = BASE | {"network": {"lan": {"latency": "100ms"}}}
    with pytest.warns(hcddl.HcddlWarning, match=r"`network`.*`devices`.*emulate.*`faults.messages`"):
        hcddl.deploy(scenario, local=True, out=tmp_path / "plain", set={"faults.messages": [{"loss": 0.1}]})
    run = hcddl.deploy(scenario, local=True, emulate=True, out=tmp_path / "emulated")
    # A busy machine can only add to it.
    assert run.summary.result["time_s"] > 0.95 * 4 * (0.25 + 0.2)


def test_dropout_is_an_axis_on_devices(tmp_path):
    study = {"scenario": BASE, "axes": {"faults.dropout": [0, 0.4]}, "seeds": SEEDS}
    runs = hcddl.study(study, out=tmp_path / "real", on=hcddl.Devices()).runs.to_pydict()
    assert list(runs["commits"]) == [4, 4]
    assert len(set(runs["weight_digest"])) == 2
