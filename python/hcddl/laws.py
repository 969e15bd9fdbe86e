"""Invariants that a policy must keep under every event ordering that delays can cause."""

from __future__ import annotations

from typing import Any

from ._commands import explore
from ._errors import HcddlError
from ._extend import named


class LawBroken(HcddlError):
    """A policy violated an invariant. `finding` has the invariant, the violation and a minimised schedule."""

    def __init__(self, message: str, finding: dict[str, Any]) -> None:
        super().__init__(message)
        self.finding = finding

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (*self.args, self.finding)


def check(policy: Any, *, workers: int = 4, schedules: int = 200, seed: int = 1) -> None:
    """Checks a policy's invariants under many event orderings, with workers that fail and return.

    For example: no update is aggregated twice or lost, versions increase by one, and there is no deadlock.

    Args:
        policy: A class that derives from `hcddl.Policy`, or a name as in a scenario.
        workers: Number of workers.
        schedules: Number of orderings to try.
        seed: Seed of the search.

    Raises:
        LawBroken: The first violation found.
    """
    scenario = {
        "topology": f"flat({workers})",
        "learner": {"name": "quadratic", "dimensions": 4, "heterogeneity": 0.1},
        "training": {"rounds": 30},
        "devices": {"default": {"name": "fixed", "step_time": "10ms"}},
        "faults": {"events": [{"at": "50ms", "crash": f"worker{workers}"}, {"at": "150ms", "restart": f"worker{workers}"}]},
    }
    with named("policies", policy) as name:
        found = explore(scenario, set={"tiers.global.policy": name}, schedules=schedules, seed=seed)
    if found.findings:
        finding = found.findings[0]
        raise LawBroken(f"schedule {finding['schedule']} violates an invariant: {finding['breach']}", finding)
