"""The tester finds planted bugs, and accuses no sound policy."""

import itertools

import pytest
from paper_policies import Deadline, FedAsync, FedAvg, FedBuff, Ssp
from planted_policies import BUGS, DividesByTheBufferTwice, IgnoresAReturn

import hcddl
from hcddl.laws import LawBroken, check
from hcddl.test import Failure, Sim

CONSTANT = "{topology: flat(3), learner: quadratic, training: {rounds: 4}, devices: {default: fixed(10ms)}}"


@pytest.mark.parametrize("policy", [policy for policy in BUGS if policy is not DividesByTheBufferTwice])
def test_a_planted_bug_is_found_told_and_repeated(policy):
    with pytest.raises(LawBroken) as broken:
        check(policy)
    finding = broken.value.finding
    assert 0 < len(finding["events"]) <= 13
    with pytest.raises(Failure, match=finding["breach"]["law"]):
        Sim(finding["scenario"]).seed(1).replay(finding["replay"])


def test_weights_that_are_divided_twice_draw_a_warning():
    with pytest.warns(hcddl.HcddlWarning, match="add up to 1"):
        check(DividesByTheBufferTwice, schedules=1)


@pytest.mark.parametrize("schedules", [18, pytest.param(200, marks=pytest.mark.slow)])
@pytest.mark.parametrize("policy", [FedAvg, FedAsync, FedBuff, Ssp, Deadline])
def test_a_sound_policy_passes_everywhere(policy, schedules, capsys, recwarn):
    check(policy, schedules=schedules)
    said = capsys.readouterr().err
    assert f"passed {schedules} drawn schedules" in said
    assert "not tried" not in said
    assert not recwarn.list


def test_a_policy_that_selects_is_only_warned_of_an_idle_client():
    class Selecting(IgnoresAReturn):
        selects_clients = True

    sim = Sim(CONSTANT).set("training.rounds", 30).fault({"at": "5ms", "join": "worker1"})
    sim = sim.set("faults.detection", "1ms")
    with pytest.raises(Failure, match="never replies to worker1"):
        sim.policy(IgnoresAReturn).explore(2)
    with pytest.warns(hcddl.HcddlWarning, match="never gets work again"):
        sim.policy(Selecting).explore(2)


def test_every_order_of_arrival_is_run():
    seen = set()

    class Recording(FedAsync):
        order = ()

        def weight(self, update, server):
            self.order += (update.child,)
            seen.add(self.order)
            return 0.5

    found = Sim(CONSTANT).policy(Recording).explore(81)
    assert (found.orders, found.arrivals) == (81, 4)
    assert seen >= set(itertools.product([1, 2, 3], repeat=4))


@pytest.mark.parametrize("delay", ["uniform(1s, 2s)", "1s"])
def test_injections_vary_and_their_failure_is_repeated(delay):
    sim = Sim(CONSTANT).latency("lan", "1ms").inject({"where": "worker1", "replace": delay})
    own = sim.run().summary.virtual_time_s
    sim = sim.expect("as long as ever", lambda summary: abs(summary.virtual_time_s - own) < 0.5)
    with pytest.raises(Failure, match="as long as ever") as failure:
        sim.explore(10)
    with pytest.raises(Failure, match="as long as ever"):
        sim.replay(failure.value.schedule)
