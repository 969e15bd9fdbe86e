"""Deterministic simulations as unit tests. They run in the test's process and write no files."""

from __future__ import annotations

import contextlib
import copy
import json
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any

import numpy as np
from numpy.typing import NDArray

from . import _hcddl
from ._commands import Source, _call, _plain, _source, _unsigned
from ._extend import named
from ._results import Summary

__all__ = ["Exploration", "Failure", "Run", "Sim", "check"]
# pytest then shows the user's line instead of this module's.
__tracebackhide__ = True

_KINDS = {
    "tiers.global.policy": "policies",
    "tiers.local.policy": "policies",
    "model": "models",
    "dataset": "data",
    "learner": "learners",
}


class Failure(AssertionError):
    """A simulated run failed its test. If your code raised an exception, that is the `__cause__` of this error.

    Attributes:
        reasons: What went wrong, a sentence each.
        seed: The argument of `Sim.seed`; `None` if the scenario's own three seeds were used and differ.
        schedule: The argument of `Sim.replay`: the delays that the failure needs.
        events: The last events of the server concerned, each with its policy's decision.
    """

    def __init__(
        self,
        message: str,
        reasons: Iterable[str] = (),
        seed: int | None = None,
        schedule: str | None = None,
        events: Iterable[str] = (),
    ) -> None:
        super().__init__(message)
        self.reasons = list(reasons)
        self.seed = seed
        self.schedule = schedule
        self.events = list(events)


@dataclass(frozen=True, eq=False)
class Run:
    """A run that passed.

    Attributes:
        summary: The final scores, times, counts and digests.
        commits: Every commit, with its `node`, `version`, `contributors` and virtual nanoseconds `at`.
        evaluations: Every evaluation, with its `version`, `at` and the metrics in `values`.
        nodes: The names of the nodes, by the numbers in `commits`.
        weights: The final trainable weights in flat order; for peers, their mean.
        findings: As `hcddl.Run.findings`.
        participation: As `hcddl.Run.participation`.
    """

    summary: Summary
    commits: list[dict[str, Any]]
    evaluations: list[dict[str, Any]]
    nodes: list[str]
    weights: NDArray[np.float32]
    findings: list[dict[str, str]] = field(default_factory=list)
    participation: dict[str, Any] = field(default_factory=dict)


@dataclass(frozen=True)
class Exploration:
    """A search in which every schedule passed.

    Attributes:
        schedules: The schedules that were tried, besides the scenario's own.
        virtual_time_s_max: The longest run in virtual seconds.
        accuracy_min: The lowest final accuracy, if the model has one.
        staleness_max: The largest staleness of an update that the root committed.
        orders: The orders of arrival that were enumerated besides the schedules.
        arrivals: They are all orders of so many first updates.
        staleness_max_by_tier: The largest staleness at each tier, by its name.
    """

    schedules: int
    virtual_time_s_max: float
    accuracy_min: float | None
    staleness_max: int
    orders: int = 0
    arrivals: int = 0
    staleness_max_by_tier: dict[str, int] = field(default_factory=dict, hash=False)


def _json(value: Any) -> str:
    return json.dumps(value, default=_plain, ensure_ascii=False)


def _run(text: str, weights: NDArray[np.float32]) -> Run:
    parts = json.loads(text)
    return Run(Summary(**parts.pop("summary")), weights=weights, **parts)


class Sim:
    """A scenario with changes. Each change returns a new `Sim`, so tests can share one.

    `run`, `seeds`, `explore` and `replay` raise `Failure`, or `ScenarioError` if the scenario is invalid.

    Args:
        scenario: As for `hcddl.simulate`.
    """

    def __init__(self, scenario: Source) -> None:
        self._source = _source(scenario)
        self._steps: tuple[tuple[str, Any], ...] = ()

    def _with(self, step: str, argument: Any) -> Sim:
        changed = copy.copy(self)
        changed._steps = (*self._steps, (step, argument))
        return changed

    def set(self, key: str, value: Any) -> Sim:
        """Sets a scenario key. `model`, `dataset` and `learner` also take the objects that `hcddl.simulate` takes."""
        return self._with("set", (key, value))

    def policy(self, policy: Any) -> Sim:
        """Sets the root server's policy: a name as in a scenario, or a class that derives from `hcddl.Policy`."""
        return self.set("tiers.global.policy", policy)

    def local_policy(self, policy: Any) -> Sim:
        """As `policy`, for every local server of a tree."""
        return self.set("tiers.local.policy", policy)

    def seed(self, seed: int) -> Sim:
        """Sets the seeds of data, initial weights and interleaving, except those that `set` fixes under `seeds`."""
        return self._with("seed", _unsigned("seed", seed))

    def latency(self, links: str, latency: str) -> Sim:
        """Sets the one-way latency of the "lan" or "wan" links to a duration or a distribution."""
        return self.set(f"network.{links}.latency", latency)

    def inject(self, injection: Mapping[str, Any]) -> Sim:
        """Adds an entry of `injections`, such as `{"where": "worker1", "add": "200ms"}`."""
        return self._with("inject", _json(injection))

    def fault(self, event: Mapping[str, Any]) -> Sim:
        """Adds an entry of `faults.events`, such as `{"at": "1s", "leave": "worker1"}`."""
        return self._with("fault", _json(event))

    def crash(self, node: str, at: str) -> Sim:
        """Crashes a node at a virtual time, such as "2s"."""
        return self.fault({"at": at, "crash": node})

    def restart(self, node: str, at: str) -> Sim:
        """Restarts a crashed node at a virtual time."""
        return self.fault({"at": at, "restart": node})

    def message_loss(self, probability: float) -> Sim:
        """Loses each message with this probability."""
        return self._with("message_loss", float(probability))

    def max_delay(self, limit: str) -> Sim:
        """Limits the delays of `explore` to a quantile (default "p99.9") or a multiple of their mean, such as "x3"."""
        return self._with("max_delay", limit)

    def expect(self, description: str, holds: Callable[[Summary], bool]) -> Sim:
        """Adds a condition that every run must meet, besides the scenario's `expect` section."""
        return self._with("expect", (description, lambda text: holds(Summary(**json.loads(text)))))

    def run(self) -> Run:
        """Runs the scenario once."""
        return _run(*self._perform("run")[0])

    def seeds(self, seeds: Iterable[int]) -> list[Run]:
        """Runs the scenario with each seed, up to the first that fails."""
        return [_run(*one) for one in self._perform({"seeds": [_unsigned("seeds", seed) for seed in seeds]})]

    def explore(self, schedules: int) -> Exploration:
        """Runs the scenario under this many schedules of delays, and shrinks the first that fails.

        Each run must keep the invariants of `hcddl explore` and meet every expectation but `trace_digest`. With few
        nodes, as many runs again enumerate the orders in which the first updates can arrive, and check only the invariants.
        """
        [(text, _)] = self._perform({"explore": _unsigned("schedules", schedules)})
        return Exploration(*json.loads(text))

    def replay(self, schedule: str) -> Summary:
        """Runs the scenario under the schedule of a `Failure`, with the checks of `explore`."""
        [(text, _)] = self._perform({"replay": schedule})
        return Summary(**json.loads(text))

    def _perform(self, action: str | dict[str, Any]) -> list[tuple[str, Any]]:
        steps, conditions = [], []
        with contextlib.ExitStack() as names:
            for step, argument in self._steps:
                if step == "expect":
                    conditions.append(argument)
                elif step == "set":
                    key, value = argument
                    if key in _KINDS and value is not None:
                        value = names.enter_context(named(_KINDS[key], value))
                    steps.append({step: [key, _json(value)]})
                else:
                    steps.append({step: argument})
            try:
                return _call(_hcddl.test, self._source, _json([steps, action]), conditions)
            except Failure as failure:
                # The frames below this one say nothing about the test.
                raise failure.with_traceback(None) from failure.__cause__


def check(scenario: Source) -> Run:
    """Runs a scenario, as `hcddl test` does.

    Raises:
        Failure: It stalls or misses its `expect` section.
    """
    return Sim(scenario).run()
