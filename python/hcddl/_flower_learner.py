"""Flower clients as a learner under hcddl's own policies."""

from __future__ import annotations

import dataclasses
import hashlib
import math
import re
from collections.abc import Callable, Iterable, Mapping
from typing import Any

import numpy as np
from flwr.app import ArrayRecord, ConfigRecord, Message, RecordDict
from flwr.common.serde import recorddict_from_proto, recorddict_to_proto
from flwr.proto.recorddict_pb2 import RecordDict as StoredRecords

from . import _flower_wire as wire
from ._extend import Learner
from ._flower_calls import Call, Outcome
from ._flower_clients import Clients, central_metrics, instruction, metrics_of, record, round_config
from ._flower_costs import UNCOUNTED
from ._flower_metrics import Scores, scalars, training_loss
from ._jobs import seed_of
from ._learner import client_state, current_client

# An evaluation runs beside training, and may lag behind by so many of a client's calls.
_STATES_KEPT = 8


def flat(arrays: Iterable[np.ndarray]) -> np.ndarray:
    """All values as one vector."""
    return np.concatenate([np.asarray(array, dtype=np.float32).reshape(-1) for array in arrays])


def digest(values: np.ndarray) -> str:
    """Names a vector by its content."""
    return hashlib.sha256(values.data).hexdigest()


def statistics(model: Mapping[str, np.ndarray]) -> set[str]:
    """The names of the running statistics, which Flower sends like weights."""
    names = list(model)
    found = {name for name in names if re.search(r"(running|moving)_(mean|var)|\bbatch_stats\b", name)}
    for place, array in enumerate(model.values()):
        if array.dtype.kind in "iu" and array.size == 1:
            # In a plain list, the counter of PyTorch's batch norm follows its mean and variance.
            shapes = [model[name].shape for name in names[max(place - 2, 0) : place]]
            is_norm = (
                re.fullmatch(r"(array)?\d+", names[place])
                and len(shapes) == 2
                and shapes[0] == shapes[1][:1] == shapes[1]
            )
            found.update(names[place - 2 * bool(is_norm) : place + 1])
    return found


class FlowerClients(Learner):
    """The clients of a Flower app as the `learner` of a simulation, a study, a test or a deployment.

    The arguments are those of `simulate`; `initial` is its `initial_arrays`. Once `hcddl.learner(clients, name=...)` has given
    them a name, a scenario can override keys of `learner.config` and `learner.run_config`.
    """

    # Makes servers weight each update by the count that `train` returns: Flower clients reveal no size before that.
    _reports_sizes = True
    _parallel = True
    _is_pure = True
    _has_roles = True
    _if_uncounted = UNCOUNTED
    _new_warnings: type[set[str]] = set

    def __init__(
        self,
        app: Any,
        initial: Any = None,
        evaluate_fn: Callable[[int, Any], Any] | None = None,
        config: Mapping[str, Any] | Callable[[int], Mapping[str, Any]] | None = None,
        run_config: Mapping[str, Any] | None = None,
        weighted_by_key: str = wire.NUM_EXAMPLES,
        *,
        metric_names: Mapping[str, str] | None = None,
        threads: int = 0,
    ) -> None:
        self._clients = Clients(app, initial, run_config or {}, weighted_by_key)
        self._clients.warnings, self._metric_names = self._new_warnings(), metric_names
        self._evaluate_fn, self._config, self._threads = evaluate_fn, config or {}, threads
        self._scores = Scores(metric_names, self._clients.warnings.add)

    def _as_component(self) -> Callable[..., FlowerClients]:
        from ._flower_component import of

        return of(self)

    def begin(self, shards: int, seed: int) -> None:
        self._seed = seed
        self._clients.begin(shards, seed, self._threads)
        running = statistics(self._clients.initial) if self._has_roles else set()
        tensors: list[Any] = [
            (name, list(array.shape), name in running) for name, array in self._clients.initial.items()
        ]
        self.tensors, self._counts_work = tensors, self.flops is Learner.flops
        # For evaluations, which cannot see the state in the nodes: each client's latest, and those it had for a model.
        self._latest = [context.state for context in self._clients.contexts]
        self._by_model: list[dict[str, RecordDict]] = [{} for _ in range(shards)]

    def first(self, seed: int) -> np.ndarray:
        return flat(self._clients.initial.values())

    def train(
        self, shard: int, version: int, params: np.ndarray, steps: int, key: int
    ) -> tuple[np.ndarray, float, int]:
        stored = client_state().get("flower")
        initial = self._clients.contexts[shard].state
        state = before = initial if stored is None else recorddict_from_proto(StoredRecords.FromString(stored))
        arrays, losses, samples = self._record(params), [], 0
        for step in range(steps):
            content = self._instruction(shard, version + 1, arrays)
            outcome = self._call(shard, "train", content, state, seed_of(key, version, step))
            current_client()._work.add(outcome.work)
            arrays, state = next(iter(outcome.reply.content.array_records.values())), outcome.state
            # Several calls pass over the same dataset, so their counts do not add up.
            samples = self._count(shard, outcome.reply) or samples
            if (loss := training_loss(metrics_of(outcome.reply))) is not None:
                losses.append(loss)
        if state or before:
            client_state()["flower"] = recorddict_to_proto(state).SerializeToString()
            self._by_model[shard] = dict([*self._by_model[shard].items(), (digest(params), before)][-_STATES_KEPT:])
            self._latest[shard] = state
        trained = flat(arrays.to_numpy_ndarrays())
        if steps:
            self._replied(outcome.reply, params, trained)
        return trained, sum(losses) / len(losses) if losses else math.nan, samples

    def evaluate(self, params: np.ndarray, shard: int | None) -> Any:
        if self._evaluate_fn is not None and shard is None:
            with self._clients.runner.alone(seed_of(self._seed, digest(params))):
                metrics = central_metrics(self._evaluate_fn(0, self._record(params).to_numpy_ndarrays()))
            source, count = "server", 1
        else:
            metrics, count = self._federated(params, range(len(self._latest)) if shard is None else [shard])
            source = "evaluate"
        scores = self._scores.of(metrics)
        if count and "loss" not in scores:
            # The simulator would take NaN for a diverged model.
            self._clients.warnings.add("evaluations report no loss, so it is recorded as 0; add the metric `loss`")
        others = {f"{source}.{name}": value for name, value in metrics.items()}
        return scores.get("loss", 0.0 if count else math.nan), scores.get("accuracy", math.nan), count, others

    def _instruction(self, shard: int, number: int, arrays: ArrayRecord) -> RecordDict:
        return RecordDict({"arrays": arrays, "config": round_config(self._config, number)})

    def _replied(self, reply: Message, before: np.ndarray, after: np.ndarray) -> None:
        """A hook for strategies, which need more of a reply than its arrays."""

    def _record(self, params: np.ndarray) -> ArrayRecord:
        initial = self._clients.initial
        parts = np.split(params, np.cumsum([array.size for array in initial.values()])[:-1])
        pairs = zip(parts, initial.values(), strict=True)
        rounded = ((part if array.dtype.kind == "f" else part.round(), array) for part, array in pairs)
        return record(initial, (part.reshape(array.shape).astype(array.dtype) for part, array in rounded))

    def _call(self, shard: int, kind: str, content: RecordDict, state: RecordDict, seed: int) -> Outcome:
        context = dataclasses.replace(self._clients.contexts[shard], state=state)
        return self._clients.call(
            Call(instruction(kind, context.node_id, content), context, seed, counts_kernels=kind == "train")
        )

    def _count(self, shard: int, reply: Message) -> int:
        key = self._clients.weight_key
        if (weight := metrics_of(reply)[key]) != int(weight):
            place = f"the `train` reply of the client with partition-id {shard}"
            raise ValueError(f"{place} has `{key}` = {weight!r}; scale the weights of all clients to whole numbers")
        return int(weight)

    def _federated(self, params: np.ndarray, shards: Iterable[int]) -> tuple[dict[str, float], int]:
        """The weighted mean of each metric over the clients that report it, and the total weight."""
        content = RecordDict({"arrays": self._record(params), "config": ConfigRecord({"server-round": 0})})
        model, total = digest(params), 0.0
        reported: dict[str, list[tuple[float, float]]] = {}
        for shard in shards:
            latest = self._latest[shard]
            state, seed = self._by_model[shard].get(model, latest), seed_of(self._seed, model, shard)
            metrics = scalars(metrics_of(self._call(shard, "evaluate", content, state, seed).reply))
            total += (weight := metrics.pop(self._clients.weight_key))
            # The mean loss over no examples is often NaN, which a weight of 0 would not cancel.
            for name, value in metrics.items() if weight else ():
                reported.setdefault(name, []).append((value, weight))
        means = {name: sum(v * w for v, w in pairs) / sum(w for _, w in pairs) for name, pairs in reported.items()}
        return means, math.ceil(total)
