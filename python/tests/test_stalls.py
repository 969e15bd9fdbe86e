"""A stall is found whatever would have ended the run."""

import pytest
from paper_policies import Deadline, FedAsync, FedAvg
from planted_policies import (
    BoundsStalenessByTheDead,
    CountsALostClientTwice,
    ForgetsTheTimerOfAnEmptyRound,
    IgnoresALoss,
    IgnoresAReturn,
    ReleasesOnlyTheSender,
    StartsOnlyAtVersionZero,
    WaitsForTheDead,
)

import hcddl
from hcddl import Verdict
from hcddl.test import Failure, Sim

ENDS = {
    "rounds": {"rounds": 40},
    "max_time": {"max_time": "30s"},
    "target": {"max_time": "30s", "target": {"metric": "loss", "at_most": 1e-30}},
}
SCENARIO = {
    "topology": "flat(3)",
    "learner": "quadratic",
    "devices": {"workers": "fixed(200ms)", "slowdown": {"worker2": 1.3, "worker3": 1.7}},
}
WORKERS = ["worker1", "worker2", "worker3"]
CRASH = [{"at": "600ms", "crash": "worker3"}]
ALL_AWAY = [{"at": at, fault: node} for at, fault in (("100ms", "crash"), ("5s", "restart")) for node in WORKERS]
SERVER_RESTART = [{"at": "1s", "crash": "global"}, {"at": "2s", "restart": "global"}]


def scenario(end, events=(), **changes):
    faults = {"faults": {"detection": "50ms", "events": events}} if events else {}
    return SCENARIO | {"training": ENDS[end]} | faults | changes


@pytest.mark.parametrize("end", ENDS)
@pytest.mark.parametrize(
    ("policy", "events"),
    [
        (IgnoresALoss, CRASH),
        (WaitsForTheDead, CRASH),
        (CountsALostClientTwice, ALL_AWAY),
        (IgnoresAReturn, ALL_AWAY),
        (BoundsStalenessByTheDead, CRASH),
        (ReleasesOnlyTheSender, [{"at": "3s", "crash": "worker3"}]),
        (ForgetsTheTimerOfAnEmptyRound, ALL_AWAY),
        (StartsOnlyAtVersionZero, SERVER_RESTART),
    ],
)
def test_a_planted_stall_is_found(policy, events, end):
    with pytest.raises(Failure, match="nothing more can happen.* global (has|holds|waits)"):
        Sim(scenario(end, events)).policy(policy).run()
    Sim(scenario(end, events)).policy(policy.__base__).run()


class StopsReplying(FedAsync):
    def on(self, event, server):
        return super().on(event, server) if server.commits < 3 else None


class TicksInVain(StopsReplying):
    def on(self, event, server):
        return super().on(event, server) or Verdict(timer=1.0)


class CancelsTooSoon(StopsReplying):
    def on(self, event, server):
        everyone = [child.id for child in server.children]
        return super().on(event, server) or Verdict(cancel=everyone, reply=everyone, timer=0.07)


def test_the_stall_names_who_waits_for_what():
    with pytest.raises(Failure, match="global holds 2 updates.* and worker1, worker2, worker3 wait for its model"):
        Sim(scenario("max_time")).policy(StopsReplying).run()


def test_local_servers_that_train_on_do_not_hide_a_stalled_root():
    tree = {"topology": {"name": "tree", "fanout": [2, 2]}, "tiers": {"local": {"policy": "fedasync"}}}
    with pytest.raises(Failure, match="local1, local2 wait for its model"):
        Sim(scenario("max_time", **tree)).policy(StopsReplying).run()


def test_a_bandwidth_trace_does_not_hide_a_stall():
    traces = [{"where": "worker1", "bandwidth": {"name": "random_walk", "min": "1Mbps", "max": "2Mbps"}}]
    with pytest.raises(Failure, match="nothing more can happen"):
        Sim(scenario("max_time", traces=traces)).policy(StopsReplying).run()


@pytest.mark.parametrize("policy", [TicksInVain, CancelsTooSoon])
def test_a_run_that_only_timers_keep_alive_says_so_and_fails_its_test(policy):
    with pytest.warns(hcddl.HcddlWarning, match="only timers kept the run alive for its last 29"):
        hcddl.simulate(scenario("max_time"), policy=policy)
    with pytest.raises(Failure, match="only timers"):
        Sim(scenario("max_time")).policy(policy).run()


@pytest.mark.parametrize("policy", [FedAvg, FedAsync, Deadline])
def test_clients_that_return_after_the_limit_are_no_stall(policy):
    away = [{"at": at, fault: node} for at, fault in (("3s", "crash"), ("1min", "restart")) for node in WORKERS]
    with pytest.warns(hcddl.HcddlWarning, match="never fired"):
        summary = hcddl.simulate(scenario("max_time", away), policy=policy).summary
    assert summary.commits > 0 and summary.reason == "TimeLimit"


def test_a_job_that_outlasts_the_limit_is_no_stall():
    slow = [{"at": "1s", "slow_down": {"node": "worker1", "factor": 1000}}]
    assert Sim(scenario("max_time") | {"faults": {"events": slow}}).policy(FedAvg).run().summary.commits == 3
