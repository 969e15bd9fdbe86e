"""Server rules, and aggregators with state."""

import numpy as np
import pytest
from test_torch_complete import DATA, SCENARIO, TEST, net, samples, train

import hcddl
import hcddl.torch

pytestmark = pytest.mark.filterwarnings("error::hcddl.HcddlWarning", "ignore:the final accuracy")
NATIVE = SCENARIO | {"model": "softmax", "training": {"rounds": 6}}


def average(model, updates):
    sizes = [update.samples for update in updates]
    return {name: np.average([update.tensors[name] for update in updates], axis=0, weights=sizes) for name in model}


@hcddl.server_rule
def with_momentum(model, updates, state, *, beta=0.9):
    for name, mean in average(model, updates).items():
        state[name] = beta * state.get(name, 0) + mean - model[name]
    return {name: model[name] + state[name] for name in model}


@hcddl.aggregator(by_samples=True)
class Smoothed:
    velocity = 0.0

    def __call__(self, updates, weights, model):
        self.velocity = 0.9 * self.velocity + np.average(updates, axis=0, weights=weights)
        return self.velocity


def assert_close(found, expected):
    for name, values in expected.weights.items():
        np.testing.assert_allclose(found.weights[name], values, atol=1e-5, err_msg=name)


@pytest.mark.parametrize("rule", [with_momentum, Smoothed])
def test_momentum_is_that_of_the_built_in_optimiser(rule):
    scenario = NATIVE | {"partition": "dirichlet(0.5)"}
    expected = hcddl.simulate(scenario, set={"tiers.global.optimizer": {"name": "momentum", "lr": 1}})
    assert_close(hcddl.simulate(scenario, aggregator=rule), expected)


@pytest.mark.parametrize("policy", ["fedavg", "fedadam", "fedbuff(2)"])
@pytest.mark.parametrize("rule", [with_momentum, Smoothed])
def test_state_survives_a_resume(rule, policy):
    whole = hcddl.simulate(NATIVE, aggregator=rule, policy=policy)
    part = hcddl.simulate(NATIVE, aggregator=rule, policy=policy, on_round=lambda row: row["version"] >= 3)
    assert part.summary.commits == 3
    assert hcddl.resume(part).summary.weight_digest == whole.summary.weight_digest


def test_state_that_no_checkpoint_holds_is_named():
    history = []

    def forgetful(updates, weights, model):
        history.append(updates.mean(axis=0))
        return np.mean(history, axis=0)

    part = hcddl.simulate(NATIVE, aggregator=forgetful, on_round=lambda row: row["version"] >= 3)
    history.clear()
    with pytest.warns(hcddl.HcddlWarning, match="`history`") as caught:
        hcddl.resume(part)
    assert any("keeps state in `history`" in str(warning.message) for warning in caught)


@pytest.mark.parametrize("update", ["delta", "model"])
def test_a_rule_knows_its_clients_and_decides_the_statistics(update):
    def fit(model, loader):
        train(model, loader)
        return {"loss": 2.0, "trust": -hcddl.torch.client().id}

    @hcddl.server_rule
    def most_trusted(model, updates, state):
        found = [(one.client, one.samples, one.staleness, one.metrics) for one in updates]
        assert found == [(i, 64 + 32 * i, 0, {"steps": 2 + i, "loss": 2, "trust": pytest.approx(-i)}) for i in range(2)]
        return max(updates, key=lambda one: one.metrics["trust"]).tensors

    def run(data, **options):
        changes = {"topology": f"flat({len(data)})", "training.update": update}
        return hcddl.simulate(
            SCENARIO, set=changes, learner=hcddl.torch.learner(net, data, test=TEST, fit=fit), **options
        )

    assert_close(run([DATA[0], samples(96, 1)], aggregator=most_trusted), run(DATA[:1]))


@pytest.mark.parametrize(
    ("result", "policy", "message"),
    [
        (None, "fedavg", "as a dictionary"),
        ({"weight": 0}, "fedavg", "the model has .*linear1.weight"),
        ({"linear1.bias": 0}, "fedavg", r"shape \(\), not \(10,\)"),
        ({}, "sync", "needs model deltas"),
    ],
)
def test_mistakes_are_named(result, policy, message):
    rule = hcddl.server_rule(lambda *_: result, name="mistaken")
    with pytest.raises((TypeError, ValueError), match=message):
        hcddl.simulate(NATIVE, aggregator=rule, policy=policy)
