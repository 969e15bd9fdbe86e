"""Findings and the account reach Python, and a Flower app's partial evaluation decides nothing."""

import numpy as np
import pytest
from flwr.client import NumPyClient
from flwr.server import ServerConfig
from flwr.server.strategy import FedAvg

import hcddl
import hcddl.flower
from hcddl.test import Failure, Sim

STARVING = {
    "topology": "flat(4)",
    "model": "softmax",
    "training": {"rounds": 8},
    "devices": {"slowdown": {"worker1": 1000}},
    "tiers": {"global": {"policy": "fedasync"}},
}


@pytest.mark.parametrize("simulate", [hcddl.simulate, lambda scenario: Sim(scenario).run()])
def test_a_run_has_its_findings_and_its_account(simulate):
    with pytest.warns(hcddl.HcddlWarning, match="never contributed"):
        run = simulate(STARVING)
    assert [finding["kind"] for finding in run.findings] == ["silent_clients"]
    assert sum(worker["contributions"] for worker in run.participation["workers"].values()) == 8


@pytest.mark.filterwarnings("ignore")
def test_a_fault_that_never_fires_fails_its_test():
    with pytest.raises(Failure, match="never fired"):
        Sim(STARVING).crash("worker2", "1h").run()


class Perfect(NumPyClient):
    def get_parameters(self, config):
        return [np.zeros(2, np.float32)]

    def fit(self, parameters, config):
        return [parameters[0] + 1], 1, {}

    def evaluate(self, parameters, config):
        return 0.0, 1, {"accuracy": 1.0}


CRASH = {"faults": {"detection": "1ms", "events": [{"at": "1ms", "crash": "worker4"}]}}


@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize(
    ("fraction", "keys", "is_partial"),
    [(1.0, CRASH, True), (0.5, {}, False), (1.0, CRASH | {"evaluation": {"min_site_share": 0.75}}, False)],
)
def test_only_a_deliberate_sample_of_flower_clients_reaches_a_target(fraction, keys, is_partial, tmp_path):
    hcddl.flower.start_simulation(
        client_fn=lambda context: Perfect().to_client(),
        num_clients=4,
        config=ServerConfig(3),
        strategy=FedAvg(fraction_evaluate=fraction, evaluate_metrics_aggregation_fn=lambda replies: replies[0][1]),
        scenario=keys | {"network": {"lan": {"latency": "5ms"}}, "training": {"target_accuracy": 0.9}},
        out=tmp_path / "run",
    )
    summary = hcddl.load(tmp_path / "run").summary
    assert (summary.time_to_target_s is None, "partial" in summary.result["text"]) == (is_partial, is_partial)
