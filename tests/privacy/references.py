"""Writes references.json: the epsilons of dp-accounting and Opacus for runs of hcddl.

Run it with both packages installed. `lower` is the tightest bound of dp-accounting, and `expected` that of the method
which hcddl uses.
"""

import json
from importlib.metadata import version
from pathlib import Path

import dp_accounting as dp
from opacus.accountants import RDPAccountant
from opacus.accountants.utils import get_noise_multiplier

DELTA = 1e-5


def pld(event):
    return dp.pld.PLDAccountant(value_discretization_interval=2e-5).compose(event).get_epsilon(DELTA)


def sampled(rate, noise, steps):
    opacus = RDPAccountant()
    opacus.history = [(noise, rate, steps)]
    event = dp.SelfComposedDpEvent(dp.PoissonSampledDpEvent(rate, dp.GaussianDpEvent(noise)), steps)
    return {"lower": pld(event), "expected": opacus.get_epsilon(DELTA)}


def dp_sgd(batch, noise, steps, accountant):
    # Each of three workers holds 479 digits.
    values = sampled(batch / 479, noise, steps)
    if accountant == "pld":
        values["expected"] = values["lower"]
    training = {"rounds": steps, "batch": batch, "privacy": {"noise": noise, "accountant": accountant}}
    return {"scenario": {"topology": "flat(3)", "training": training}, "metric": "epsilon", **values}


def federation(clients, cohort, rounds, select, aggregator, values):
    scenario = {
        "topology": f"flat({clients})",
        "training": {"rounds": rounds, "local": {"steps": 1}},
        "tiers": {"global": {"policy": f"fedavg({cohort})", "select": select, "aggregator": aggregator}},
    }
    return {"scenario": scenario, "metric": "epsilon_clients", **values}


def dp_fedavg(clients, cohort, noise, rounds, select):
    # In a cohort of fixed size, the worst client displaces one with the opposite update.
    sensitivity = 2 if select == "uniform" and cohort < clients else 1
    values = sampled(cohort / clients, noise / sensitivity, rounds)
    return federation(clients, cohort, rounds, select, f"dp_fedavg(1, {noise})", values)


def dp_ftrl(clients, cohort, noise, rounds):
    """Counts the first client's updates below every node of the tree; together they are one Gaussian mechanism."""
    turns = range(0, rounds, clients // cohort)
    sizes = [2**level for level in range(rounds.bit_length())]
    nodes = [range(start, start + size) for size in sizes for start in range(0, rounds - size + 1, size)]
    sensitivity = sum(sum(turn in node for turn in turns) ** 2 for node in nodes) ** 0.5
    exact = dp.get_epsilon_gaussian(noise / sensitivity, DELTA)
    # hcddl assumes adjacent turns, which is exact for one turn and for all.
    values = {"lower": exact, "expected": exact if len(turns) in (1, rounds) else None}
    return federation(clients, cohort, rounds, "round_robin", f"dp_ftrl(1, {noise})", values)


def chain(runs):
    """Runs of (batch, noise, steps), each from the model of the one before."""
    steps = [(dp.PoissonSampledDpEvent(batch / 479, dp.GaussianDpEvent(noise)), count) for batch, noise, count in runs]
    event = dp.ComposedDpEvent([dp.SelfComposedDpEvent(*step) for step in steps])
    return {"runs": runs, "rdp": dp.rdp.RdpAccountant().compose(event).get_epsilon(DELTA), "pld": pld(event)}


def main():
    cases = [dp_sgd(*case, accountant) for case in [(48, 1.0, 30), (8, 0.7, 60)] for accountant in ("rdp", "pld")]
    for select in ("poisson", "uniform"):
        cases += [dp_fedavg(*case, select) for case in [(100, 10, 1.0, 100), (20, 1, 3.0, 50), (4, 4, 5.0, 20)]]
    cases += [dp_ftrl(40, 2, 4.0, 20), dp_ftrl(4, 4, 20.0, 16), dp_ftrl(10, 2, 8.0, 23)]
    versions = json.dumps({name: version(name) for name in ("dp-accounting", "opacus")})
    lines = ",\n".join(json.dumps(case) for case in cases)
    chained = json.dumps(chain([(48, 2.0, 30), (16, 1.2, 50), (100, 4.0, 20)]))
    noise = get_noise_multiplier(
        target_epsilon=2, target_delta=DELTA, sample_rate=48 / 479, steps=30, accountant="rdp", epsilon_tolerance=1e-4
    )
    head = f'"versions": {versions}, "chain": {chained}, "calibrated_noise": {noise}'
    Path(__file__).with_suffix(".json").write_text(f'{{{head}, "cases": [\n{lines}\n]}}\n')


if __name__ == "__main__":
    main()
