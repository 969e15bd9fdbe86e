"""A `@server_rule` as `python/src/server_rule.rs` calls it. Its state is encoded only for a checkpoint."""

from __future__ import annotations

import contextlib
import functools
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

import numpy as np

from . import _aggregator, _hcddl
from ._jobs import SecretSeed, seed_of, seeded
from ._mentions import Mentions
from ._state import State, Vector, from_floats, to_floats
from ._weights import Tensors, Weights, as_weights


@dataclass(frozen=True, eq=False)
class ClientUpdate:
    """What a server rule receives of one client: every attribute of `Update`, and the following.

    Attributes:
        client: A worker's shard, from 0, or a local server's position. `child` is the ID that the policy uses.
        tensors: The server's model with this client's change, by name. If clients send models, it is the client's model.
        samples: Its number of training samples, as `dataset_size`.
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

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)
        return getattr(self._update, name)

    def __getstate__(self) -> dict[str, Any]:
        return {name: value for name, value in vars(self).items() if name != "_update"}


@functools.lru_cache(maxsize=64)
def _mentions(function: Any) -> Mentions:
    return Mentions([function])


class Adapter(_aggregator.Adapter):
    def __init__(self, rule: Any, name: str) -> None:
        super().__init__(rule, name)
        self._state: State = {}
        self._mentions = _mentions(self._function)
        # An object may draw through its attributes.
        self._may_draw = self._mentions.may_draw or not hasattr(rule, "func")
        self._places: list[tuple[str, slice, list[int], bool]] = []

    def uses_start(self, has_whole_models: bool) -> bool:
        mentioned = {"start", "delta" if has_whole_models else "model"} & self._mentions.names
        return bool(getattr(getattr(self._rule, "func", self._rule), "uses_start", mentioned))

    def save(self) -> Vector | None:
        return to_floats(self._keep_attributes(self._state)) if self._state else None

    def load(self, state: Vector) -> None:
        self._state = from_floats(state)

    def commit(
        self,
        model: Vector,
        like: Weights,
        sent: list[tuple[int, Vector, _hcddl.Update]],
        has_whole_models: bool,
        stream: tuple[int | None, int],
    ) -> tuple[Vector, bool]:
        """Returns the next model, and whether the rule has decided its running statistics too."""
        if not self._places:
            self._find_places(like)
        base = model.copy()
        for _, place, _, is_statistic in self._places:
            # A delta holds the values of statistics.
            if is_statistic and not has_whole_models:
                base[place] = 0
        updates = [
            self._update(client, base + (values - model if has_whole_models else values), update)
            for client, values, update in sent
        ]
        given = Tensors(self._named(model.copy()))
        given.like = like
        with self._seeded(*stream) if self._may_draw else contextlib.nullcontext():
            result = self.call(self._state, given, updates, self._state.setdefault("own", {}))
        if is_computed := isinstance(result, (Weights, np.ndarray)):
            result = as_weights(result, like, "the result of a server rule")
        return self._flat(result, model), not is_computed

    def _seeded(self, seed: int | None, node: int) -> contextlib.AbstractContextManager[None]:
        stream = seed_of(SecretSeed() if seed is None else seed, "rule", node)
        return seeded(seed_of(stream, self._state.get("commits", 0)))

    def _find_places(self, like: Weights) -> None:
        at = 0
        for name, (is_statistic, start, end, shape) in like._layout.items():
            self._places.append((name, slice(at, at + end - start), shape, is_statistic))
            at += end - start

    def _named(self, values: Vector) -> dict[str, Vector]:
        return {name: values[place].reshape(shape) for name, place, shape, _ in self._places}

    def _update(self, client: int, values: Vector, update: _hcddl.Update) -> ClientUpdate:
        metrics = update.metrics | {"steps": update.steps}
        made = ClientUpdate(client, self._named(values), update.dataset_size, update.weight, update.staleness, metrics)
        vars(made)["_update"] = update
        return made

    def _flat(self, result: Any, model: Vector) -> Vector:
        if not isinstance(result, Mapping):
            raise TypeError(f"a server rule must return the next model as a dictionary, found {type(result).__name__}")
        tensors = self._named(model)
        for name, tensor in result.items():
            if name not in tensors:
                raise ValueError(f"the server rule returned the tensor {name!r}; the model has {list(tensors)}")
            if np.shape(tensor) != (shape := tensors[name].shape):
                raise ValueError(f"the server rule returned {name!r} with the shape {np.shape(tensor)}, not {shape}")
            tensors[name][...] = tensor
        return model
