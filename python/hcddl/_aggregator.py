"""An aggregator as the simulator calls it: with its state as part of each job."""

from __future__ import annotations

import contextlib
import threading
import types
import warnings
from dataclasses import dataclass
from typing import Any

from ._code_walk import variables
from ._errors import HcddlWarning
from ._jobs import SecretSeed, seed_of, seeded
from ._state import State, Vector, checksum, from_floats, to_bytes, to_floats

PAYLOAD = "payload:"
# Variables may be whole datasets, so they are compared only in the first commits.
_WATCHED_COMMITS = 3


def _is_storable(value: Any) -> bool:
    try:
        return bool(to_bytes({0: value}))
    except TypeError:
        return False


class Adapter:
    """Keeps the attributes of an aggregator in the server's state, and notices state that it cannot keep there."""

    def __init__(self, rule: Any, name: str) -> None:
        self._rule, self._name, self._lock = rule, name, threading.Lock()
        self._function = getattr(rule, "func", None) or type(rule).__call__
        self._is_watched = not getattr(rule, "_is_pure", False)
        self._attributes = getattr(rule, "__dict__", {}) if self._is_watched and not hasattr(rule, "func") else {}
        self._commits = 0

    def start(self, state: Vector | None, seed: int | None, node: int) -> Job:
        # A Flower strategy has the generators of its server.
        stream = seed_of(SecretSeed() if seed is None else seed, "rule", node) if self._is_watched else None
        return Job(self, state, stream)

    def __call__(self, *arguments: Any) -> Any:
        """Inside another aggregator, which keeps no state for it."""
        return self._rule(*arguments)

    def call(self, state: State, *arguments: Any) -> Any:
        """Calls the rule, and updates `state`."""
        with self._lock:
            if state.get("commits", 0) != self._commits:
                self._restore(state)
            before = self._unstorable() if self._is_watched and self._commits < _WATCHED_COMMITS else {}
            result = self._rule(*arguments)
            changed = {name for name, _ in self._unstorable().items() - before.items()} if before else set()
            self._commits = state["commits"] = state.get("commits", 0) + 1
            state["lost"] = sorted(changed.union(state.get("lost", ())))
            return result

    def _keep_attributes(self, state: State) -> State:
        return state | {"attributes": {name: value for name, value in self._attributes.items() if _is_storable(value)}}

    def _restore(self, state: State) -> None:
        self._attributes.update(state.get("attributes", {}))
        if lost := ", ".join(f"`{name}`" for name in state.get("lost", ())):
            message = (
                f"the aggregator `{self._name}` keeps state in {lost}, which no checkpoint holds; keep numbers and "
                "arrays in the attributes of a class, or in the `state` of a `hcddl.server_rule`"
            )
            warnings.warn(message, HcddlWarning, stacklevel=1)

    def _unstorable(self) -> dict[str, int]:
        outer = variables(self._function) if isinstance(self._function, types.FunctionType) else {}
        own = {f"self.{name}": value for name, value in self._attributes.items() if not _is_storable(value)}
        return {"": 0} | {name: checksum(value) for name, value in (outer | own).items()}


@dataclass
class Job:
    """One commit. `python/src/fold.rs` reads the new `state`."""

    adapter: Adapter
    state: Vector | None
    seed: int | None

    def __call__(self, changes: Vector, weights: Vector, model: Vector) -> Any:
        state = from_floats(self.state)
        result = self._call(state, changes, weights, model)
        self.state = to_floats(self.adapter._keep_attributes(state))
        return result

    def _call(self, state: State, *arguments: Any) -> Any:
        with contextlib.nullcontext() if self.seed is None else seeded(seed_of(self.seed, state.get("commits", 0))):
            return self.adapter.call(state, *arguments)
