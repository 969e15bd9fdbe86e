"""An aggregator or a server rule as the simulator calls it: with its state as part of each job."""

from __future__ import annotations

import contextlib
import itertools
import math
import threading
import types
import warnings
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

import numpy as np

from ._code_walk import variables
from ._errors import HcddlWarning
from ._jobs import SecretSeed, seed_of, seeded
from ._state import State, Vector, checksum, from_floats, to_bytes, to_floats

PAYLOAD = "payload:"
# Variables may be whole datasets, so they are compared only in the first commits.
_WATCHED_COMMITS = 3


@dataclass(frozen=True, eq=False)
class ClientUpdate:
    """What a server rule receives of one client.

    Attributes:
        client: Its id, from 0. For a local server, its position among the clients of its parent.
        tensors: The server's model with this client's change, by name. In a synchronous round, the client's model.
        samples: Its number of training samples.
        weight: The policy's weight, such as a discount for staleness; usually 1.
        staleness: The number of commits since the version that it started from.
        metrics: Its `steps`, its training `loss` unless the run is private, and the other numbers that `fit` returned.
    """

    client: int
    tensors: dict[str, Vector]
    samples: int
    weight: float
    staleness: int
    metrics: dict[str, float]


@dataclass
class Commit:
    """What `python/src/fold.rs` knows of a job."""

    senders: list[tuple[int, int, int, int, float | None]]
    tensors: list[tuple[str, list[int]]]
    statistics: list[tuple[int, int]]
    has_whole_models: bool

    def named(self, values: Vector) -> dict[str, Vector]:
        ends = itertools.accumulate(math.prod(shape) for _, shape in self.tensors)
        return {name: part.reshape(shape) for (name, shape), part in zip(self.tensors, np.split(values, list(ends)))}

    def updates(self, changes: Vector, weights: Vector, model: Vector) -> list[ClientUpdate]:
        base, updates = model.copy(), []
        # A delta holds the values of statistics.
        for start, end in () if self.has_whole_models else self.statistics:
            base[start:end] = 0
        for (client, samples, steps, staleness, loss), change, weight in zip(
            self.senders, changes, weights, strict=True
        ):
            tensors = self.named(base + change)
            sent = {name: value for name, value in tensors.items() if name.startswith(PAYLOAD) and not value.ndim}
            metrics = {"steps": steps, **({} if loss is None else {"loss": loss})}
            metrics |= {name.removeprefix(PAYLOAD): float(value) for name, value in sent.items()}
            updates.append(ClientUpdate(client, tensors, samples, float(weight), staleness, metrics))
        return updates

    def flat(self, result: Any, model: Vector) -> Vector:
        if not isinstance(result, Mapping):
            raise TypeError(f"a server rule must return the next model as a dictionary, found {type(result).__name__}")
        tensors = self.named(values := model.copy())
        for name, tensor in result.items():
            if name not in tensors:
                raise ValueError(f"the server rule returned the tensor {name!r}; the model has {list(tensors)}")
            if np.shape(tensor) != (shape := tensors[name].shape):
                raise ValueError(f"the server rule returned {name!r} with the shape {np.shape(tensor)}, not {shape}")
            tensors[name][...] = tensor
        return values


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

    def start(self, state: Vector | None, commit: dict[str, Any] | None, seed: int | None, node: int) -> Job:
        # A Flower strategy has the generators of its server.
        stream = seed_of(SecretSeed() if seed is None else seed, "rule", node) if self._is_watched else None
        return Job(self, state, Commit(**commit) if commit else None, stream)

    def __call__(self, *arguments: Any) -> Any:
        """Inside another aggregator, which keeps no state for it."""
        if getattr(self._rule, "_is_named", False):
            raise TypeError(f"the server rule `{self._name}` needs its clients, so it cannot be inside an aggregator")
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
            state["attributes"] = {name: value for name, value in self._attributes.items() if _is_storable(value)}
            return result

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
    """One commit. `python/src/fold.rs` reads the new `state`, and the `model` of a server rule."""

    adapter: Adapter
    state: Vector | None
    commit: Commit | None
    seed: int | None
    model: Vector | None = None

    def __call__(self, changes: Vector, weights: Vector, model: Vector) -> Any:
        state, commit = from_floats(self.state), self.commit
        if commit:
            given = commit.named(model.copy()), commit.updates(changes, weights, model), state.setdefault("own", {})
            self.model = commit.flat(self._call(state, *given), model)
            result = self.model - model
        else:
            result = self._call(state, changes, weights, model)
        self.state = to_floats(state)
        return result

    def _call(self, state: State, *arguments: Any) -> Any:
        with contextlib.nullcontext() if self.seed is None else seeded(seed_of(self.seed, state.get("commits", 0))):
            return self.adapter.call(state, *arguments)
