"""Clients written for Flower, unchanged, under a virtual clock.

    hcddl.flower.simulate(app, "scenario.yml", clients=10)

Each worker of the scenario is a client. Latency, stragglers, crashes and asynchronous policies, which Flower's own simulation does
not have, are the scenario's. One local step is one call of the client: `devices: {default: {name: fixed, step_time: 2s}}` says how
long it takes.
"""

from __future__ import annotations

import numbers
import threading
import time
import warnings
from collections.abc import Callable, Mapping
from typing import Any

import numpy as np
from flwr.app import Array, ArrayRecord, ConfigRecord, Context, Message, MetricRecord, RecordDict
from flwr.app.message.message import make_message
from flwr.app.metadata import Metadata
from flwr.clientapp import ClientApp
from flwr.common import EvaluateIns, FitIns, ndarrays_to_parameters, parameters_to_ndarrays
from flwr.compat.common import recorddict_compat

from . import _ast_lock, _commands, _hcddl
from ._errors import HcddlWarning
from ._extend import Learner
from ._results import Run

_ast_lock.install()

_NUM_EXAMPLES = "num-examples"
# Servers cap an update's count here.
_COUNT_MAX = 2**40


def _flat(arrays: list[np.ndarray]) -> np.ndarray:
    return np.concatenate([np.asarray(array, dtype=np.float32).reshape(-1) for array in arrays])


def _number(metrics: Mapping[str, Any], word: str, usual: float) -> float:
    """The first metric whose name has this word."""
    found = [value for name, value in metrics.items() if word in name.lower() and isinstance(value, (int, float))]
    return float(found[0]) if found else usual


def _weight_key(strategy: Any) -> str:
    """The metric by which a strategy weights replies. Flower's privacy wrappers hold the real strategy in `strategy`."""
    while strategy is not None and not hasattr(strategy, "weighted_by_key"):
        strategy = getattr(strategy, "strategy", None)
    return getattr(strategy, "weighted_by_key", _NUM_EXAMPLES)


class _Client:
    """One of Flower's clients; a `ClientApp`, or what a `client_fn` returns."""

    def __init__(self, app: Any, context: Context) -> None:
        self.app, self.context, self.numpy = app, context, None
        # `ClientApp(client_fn)` of before Flower 1.21 is told other records than an app with functions of its own.
        self.old = isinstance(app, ClientApp) and getattr(app, "_call", None) is not None
        if not isinstance(app, ClientApp):
            client = app(context)
            self.numpy = getattr(client, "numpy_client", client)
            if not hasattr(self.numpy, "fit"):
                raise TypeError(f"expected a ClientApp, or a function that returns a NumPyClient, found one that returns {client!r}")
        # A client may keep state, so it does one thing at a time.
        self.lock = threading.Lock()

    def call(self, kind: str, names: list[str], arrays: list[np.ndarray], config: dict[str, Any]) -> tuple[Any, Any, dict]:
        """Arrays, samples (`None` if the reply has no count) and metrics of `train` or `evaluate`."""
        with self.lock:
            if self.numpy is not None:
                if kind == "train":
                    return self.numpy.fit(arrays, config)
                loss, samples, metrics = self.numpy.evaluate(arrays, config)
                return None, samples, {"loss": loss, **metrics}
            if self.old:
                content = _instructions(kind, arrays, config)
            else:
                content = RecordDict({"arrays": _record(names, arrays), "config": ConfigRecord(config)})
            reply = self.app(_message(kind, self.context.node_id, content), self.context)
        if reply.has_error():
            raise RuntimeError(f"client {self.context.node_id} answered with an error: {reply.error}")
        if self.old:
            return _answer(kind, reply.content)
        metrics = {name: value for record in reply.content.metric_records.values() for name, value in record.items()}
        records = list(reply.content.array_records.values())
        return (records[0].to_numpy_ndarrays() if records else None), metrics.get(_NUM_EXAMPLES), metrics


def _record(names: list[str], arrays: list[np.ndarray]) -> ArrayRecord:
    return ArrayRecord({name: Array(np.ascontiguousarray(array)) for name, array in zip(names, arrays)})


def _instructions(kind: str, arrays: list[np.ndarray], config: dict[str, Any]) -> RecordDict:
    """What a `Client` is told, in the records that Flower's own server makes of it."""
    parameters = ndarrays_to_parameters(arrays)
    if kind == "train":
        return recorddict_compat.fitins_to_recorddict(FitIns(parameters, config), keep_input=False)
    return recorddict_compat.evaluateins_to_recorddict(EvaluateIns(parameters, config), keep_input=False)


def _answer(kind: str, content: RecordDict) -> tuple[Any, float, dict]:
    """Arrays, samples and metrics of a `Client`'s answer."""
    if kind == "train":
        fit = recorddict_compat.recorddict_to_fitres(content, keep_input=False)
        return parameters_to_ndarrays(fit.parameters), fit.num_examples, fit.metrics
    judged = recorddict_compat.recorddict_to_evaluateres(content)
    return None, judged.num_examples, {"loss": judged.loss, **judged.metrics}


def _message(kind: str, node: int, content: RecordDict) -> Message:
    """An instruction for a client, as Flower's own server writes it."""
    place = {"run_id": 1, "message_id": "", "src_node_id": 0, "dst_node_id": node, "reply_to_message_id": "", "group_id": ""}
    return make_message(Metadata(**place, created_at=time.time(), ttl=3600.0, message_type=kind), content)


class FlowerClients(Learner):
    """All clients of a run as one learner."""

    # Makes servers weight each update by the count that `train` returns: Flower clients reveal no size before that.
    _reports_sizes = True

    def __init__(
        self,
        app: Any,
        initial: Any,
        evaluate_fn: Callable[[int, Any], Any] | None,
        config: Mapping[str, Any] | Callable[[int], Mapping[str, Any]],
        run_config: Mapping[str, Any],
        weighted_by_key: str = _NUM_EXAMPLES,
    ) -> None:
        self._app, self._initial, self._evaluate = app, initial, evaluate_fn
        self._config = config if callable(config) else lambda _: config
        self._run_config = dict(run_config)
        self._key = weighted_by_key
        self._uncounted: set[tuple[int, str]] = set()

    def begin(self, shards: int, seed: int) -> None:
        def context(shard: int) -> Context:
            place = {"partition-id": shard, "num-partitions": shards}
            return Context(run_id=1, node_id=shard + 1, node_config=place, state=RecordDict(), run_config=self._run_config)

        self._clients = [_Client(self._app, context(shard)) for shard in range(shards)]
        initial = self._initial
        if initial is None:
            client = self._clients[0].numpy
            if client is None:
                raise ValueError("a ClientApp needs `initial_arrays`, as Flower's strategies do")
            initial = client.get_parameters({})
        if isinstance(initial, ArrayRecord):
            initial = {name: array.numpy() for name, array in initial.items()}
        if not isinstance(initial, Mapping):
            initial = {f"array{i}": array for i, array in enumerate(initial)}
        self._names = list(initial)
        self._first = [np.asarray(array) for array in initial.values()]
        self.tensors = [(name, list(array.shape)) for name, array in zip(self._names, self._first)]

    def _arrays(self, params: np.ndarray) -> list[np.ndarray]:
        ends = np.cumsum([array.size for array in self._first])[:-1]
        parts = zip(np.split(params, ends), self._first)
        return [part.reshape(array.shape).astype(array.dtype) for part, array in parts]

    def _call(self, shard: int, kind: str, arrays: list[np.ndarray], config: dict[str, Any]) -> tuple[Any, float, dict]:
        """Calls a client and returns its arrays, its checked weight and its other metrics."""
        arrays, examples, metrics = self._clients[shard].call(kind, self._names, arrays, config)
        weight = examples if self._key == _NUM_EXAMPLES else metrics.get(self._key)
        reply = f"the `{kind}` reply of the client with partition-id {shard}"
        if weight is None:
            if self._key != _NUM_EXAMPLES:
                raise ValueError(f"{reply} has no metric `{self._key}`, only {sorted(metrics)}; add it, or change `weighted_by_key`")
            self._uncounted.add((shard, kind))
            weight = 1
        if getattr(weight, "ndim", None) == 0:
            weight = weight.item()
        if not isinstance(weight, numbers.Real) or not 0 <= weight <= _COUNT_MAX:
            raise ValueError(f"{reply} has `{self._key}` = {weight!r}; return one number from 0 to {_COUNT_MAX}")
        if kind == "train" and weight != int(weight):
            raise ValueError(f"{reply} has `{self._key}` = {weight!r}; scale the weights of all clients to whole numbers")
        return arrays, float(weight), {name: value for name, value in metrics.items() if name != self._key}

    def _warn_of_missing_counts(self) -> None:
        if self._uncounted:
            shard, kind = min(self._uncounted)
            message = (
                f"replies without `{_NUM_EXAMPLES}` were weighted as 1 example, among them the `{kind}` reply of the client "
                f"with partition-id {shard}; add the count to its MetricRecord"
            )
            warnings.warn(message, HcddlWarning, stacklevel=3)

    def first(self, seed: int) -> np.ndarray:
        return _flat(self._first)

    def train(self, shard: int, version: int, params: np.ndarray, steps: int, key: int) -> tuple[np.ndarray, float, int]:
        config = {"server-round": version + 1, "server_round": version + 1, **self._config(version + 1)}
        arrays, loss, samples = self._arrays(params), float("nan"), 0
        for _ in range(steps):
            arrays, seen, metrics = self._call(shard, "train", arrays, dict(config))
            # Several calls pass over the same dataset, so their counts do not add up.
            loss, samples = _number(metrics, "loss", loss), int(seen) or samples
        return _flat(arrays), loss, samples

    def evaluate(self, params: np.ndarray, shard: int | None) -> tuple[float, float, int]:
        arrays = self._arrays(params)
        if self._evaluate is not None and shard is None:
            judged = self._evaluate(0, arrays)
            loss, metrics = judged if isinstance(judged, tuple) else (_number(judged, "loss", 0.0), judged)
            return float(loss), _number(metrics, "acc", 0.0), 1
        shards = range(len(self._clients)) if shard is None else [shard]
        replies = [self._call(one, "evaluate", arrays, {}) for one in shards]
        # The mean loss over no examples is often NaN, which a weight of 0 would not cancel.
        judged = [reply for reply in replies if reply[1] > 0]
        if not judged:
            return float("nan"), float("nan"), 0
        weights = np.array([samples for _, samples, _ in judged], dtype=float)
        mean = [np.average([_number(metrics, word, 0.0) for _, _, metrics in judged], weights=weights) for word in ("loss", "acc")]
        return float(mean[0]), float(mean[1]), max(int(weights.sum()), 1)


class _Strategy:
    """What one of Flower's strategies makes of a round's models, as a fold."""

    by_samples = True

    def __init__(self, strategy: Any, clients: FlowerClients) -> None:
        self._strategy, self._clients, self._round = strategy, clients, 0

    def __call__(self, updates: np.ndarray, weights: np.ndarray, model: np.ndarray) -> np.ndarray:
        self._round += 1
        if not weights.any():
            # Flower would divide by zero. As under `fedavg`, a round without examples changes nothing.
            return np.zeros_like(model)
        names = self._clients._names
        before = self._clients._arrays(model)
        replies = []
        for node, (update, weight) in enumerate(zip(updates, weights), start=1):
            arrays = _record(names, self._clients._arrays(model + update))
            # A policy's staleness discount makes a count fractional.
            count = int(weight) if weight == int(weight) else float(weight)
            content = RecordDict({"arrays": arrays, "metrics": MetricRecord({self._clients._key: count})})
            replies.append(Message(content, reply_to=_message("train", node, RecordDict())))
        if hasattr(self._strategy, "current_arrays"):
            self._strategy.current_arrays = dict(zip(names, before))
        merged, _ = self._strategy.aggregate_train(self._round, replies)
        if merged is None:
            raise RuntimeError(f"the strategy made no model of round {self._round}")
        return _flat([merged[name].numpy() for name in names]) - model


def simulate(
    app: Any,
    scenario: _commands.Source | None = None,
    *,
    clients: int | None = None,
    strategy: Any = None,
    initial_arrays: Any = None,
    evaluate_fn: Callable[[int, Any], Any] | None = None,
    config: Mapping[str, Any] | Callable[[int], Mapping[str, Any]] | None = None,
    run_config: Mapping[str, Any] | None = None,
    set: Mapping[str, Any] | None = None,
    **options: Any,
) -> Run:
    """Runs Flower's clients under the scenario's virtual clock.

    Args:
        app: A `ClientApp`, or a `client_fn` that returns a `NumPyClient`.
        scenario: As for `hcddl.simulate`, without model and data. By default a server with `clients` workers and FedAvg.
        clients: Number of clients, if no scenario is given.
        strategy: One of `flwr.serverapp.strategy`, which combines the models of each round. By default the scenario's policy does.
        initial_arrays: The initial model: an `ArrayRecord`, a list or a dictionary of arrays. By default the first NumPyClient's.
        evaluate_fn: `(round, arrays) -> (loss, metrics)` on the server's own data; `round` is always 0. By default all clients evaluate.
        config: The configuration sent to clients with each model, or a function of the round.
        run_config: The app's own configuration.
        set: Overrides of scenario keys.
        options: As for `hcddl.simulate`.

    Returns:
        The run.
    """
    learner = FlowerClients(app, initial_arrays, evaluate_fn, config or {}, run_config or {}, _weight_key(strategy))
    name = f"flower_{id(learner)}"
    _hcddl.register("learners", name, lambda: learner, "clients of Flower", [])
    # Clients send what their steps have come to, whatever the policy would take otherwise.
    changes: dict[str, Any] = {"training.update": "delta", "training.local": {"steps": 1}}
    if scenario is None:
        scenario = {"topology": f"flat({clients or 10})", "training": {"rounds": 3}, "tiers": {"global": {"policy": "fedavg"}}}
    if strategy is not None:
        _hcddl.register("folds", name, lambda: _Strategy(strategy, learner), "a strategy of Flower", [])
        changes["tiers.global.fold"] = name
    try:
        run = _commands.simulate(scenario, learner=name, set={**changes, **(set or {})}, **options)
    finally:
        _hcddl.forget("learners", name)
        _hcddl.forget("folds", name)
    learner._warn_of_missing_counts()
    return run

