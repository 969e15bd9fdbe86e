"""Invariants that a policy must keep under every event ordering that delays can cause."""

from __future__ import annotations

import contextlib
import json
import sys
from typing import Any

from ._commands import _unsigned
from ._errors import HcddlError
from ._extend import named
from .test import Failure, Sim, _json

__tracebackhide__ = True


class LawBroken(HcddlError):
    """A policy violated an invariant. If it raised an exception, that is the `__cause__`, and this error has its type too.

    Attributes:
        finding: The `breach` and the `events` before it. `Sim(finding["scenario"]).seed(seed).replay(finding["replay"])`
            repeats it.
    """

    def __init__(self, message: str, finding: dict[str, Any]) -> None:
        super().__init__(message)
        self.finding = finding

    def __reduce__(self) -> tuple[Any, ...]:
        return LawBroken, (*self.args, self.finding)


def check(policy: Any, *, workers: int = 4, schedules: int = 200, seed: int = 1) -> None:
    """Runs the search of `hcddl.test.Sim.explore` on a policy, and prints to stderr what it covered.

    The policy is a root and a local server, while jobs fail, clients crash, join late and leave, and servers restart. It must
    not hang, lose an update, forget a client, or decide differently after a checkpoint.

    Args:
        policy: A class that derives from `hcddl.Policy`, or a name as in a scenario.
        workers: Number of its clients.
        schedules: Number of drawn schedules, and the most orders of arrival to enumerate.
        seed: Seed of the search.

    Raises:
        LawBroken: The first violation found.
    """
    sizes = {"workers": _unsigned("workers", workers), "schedules": _unsigned("schedules", schedules)}
    with named("policies", policy) as name:
        try:
            [(coverage, _)] = Sim({}).seed(seed)._perform({"laws": {"policy": _json(name), **sizes}})
        except Failure as failure:
            raise _broken(failure) from failure.__cause__
    print(json.loads(coverage), file=sys.stderr)


def _broken(failure: Failure) -> LawBroken:
    finding, scenario = json.loads(vars(failure)["_search"])
    finding |= {"events": failure.events, "scenario": scenario, "replay": failure.schedule}
    # Programs may catch the policy's own exception.
    with contextlib.suppress(TypeError):
        both = type("LawBroken", (LawBroken, type(failure.__cause__)), {"__str__": Exception.__str__})
        return both(str(failure), finding)
    return LawBroken(str(failure), finding)
