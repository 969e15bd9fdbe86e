"""Every kind of Flower client behind the Message API, with checked replies, for `simulate`."""

from __future__ import annotations

import functools
import numbers
import threading
import time
from collections.abc import Callable, Iterable, Mapping
from typing import Any

import numpy as np
from flwr.app import Array, ArrayRecord, ConfigRecord, Context, Message, Metadata, MetricRecord, RecordDict
from flwr.clientapp import ClientApp
from flwr.common import Code, EvaluateIns, FitIns, ndarrays_to_parameters, parameters_to_ndarrays

from . import _flower_wire as wire
from ._flower_calls import App, Call, Outcome, cores, execute
from ._flower_metrics import scalars
from ._flower_version import recorddict_compat as compat
from ._flower_workers import SharedMemory
from ._jobs import seed_of, seeded

# Servers cap an update's count here.
_COUNT_MAX = 2**40


def instruction(kind: str, node: int, content: RecordDict) -> Message:
    """A message for a client, made without Flower's process-wide identity."""
    create: Callable[..., Message] = Message
    return create(metadata=Metadata(1, "", 0, node, "", "", time.time(), 3600.0, kind), content=content)


def record(names: Iterable[str], arrays: Iterable[Any]) -> ArrayRecord:
    """Named arrays."""
    return ArrayRecord({name: Array(np.asarray(array)) for name, array in zip(names, arrays, strict=True)})


def metrics_of(reply: Message) -> dict[str, Any]:
    """The metrics of all records."""
    return {name: value for metrics in reply.content.metric_records.values() for name, value in metrics.items()}


def _opened(message: Message) -> tuple[list[np.ndarray], dict[str, Any]]:
    config = {name: value for config in message.content.config_records.values() for name, value in config.items()}
    return next(iter(message.content.array_records.values())).to_numpy_ndarrays(), config


def _reply(message: Message, arrays: Any, examples: Any, metrics: Mapping[str, Any]) -> Message:
    count = {} if examples is None else {wire.NUM_EXAMPLES: np.asarray(examples).tolist()}
    content = RecordDict({"metrics": MetricRecord({**scalars(metrics), **count})})
    if arrays is not None:
        content["arrays"] = ArrayRecord([np.asarray(array) for array in arrays])
    return Message(content, reply_to=message)


def _call_legacy(app: ClientApp, message: Message, context: Context) -> Message:
    """`ClientApp(client_fn)` expects the records of Flower's legacy server."""
    arrays, config = _opened(message)
    parameters, trains = ndarrays_to_parameters(arrays), message.metadata.message_type == "train"
    if trains:
        message.content = compat.fitins_to_recorddict(FitIns(parameters, config), keep_input=False)
    else:
        message.content = compat.evaluateins_to_recorddict(EvaluateIns(parameters, config), keep_input=False)
    reply = app(message, context)
    if reply.has_error():
        return reply
    if not trains:
        result = compat.recorddict_to_evaluateres(reply.content)
        return _reply(message, None, result.num_examples, {**result.metrics, "loss": result.loss})
    fit = compat.recorddict_to_fitres(reply.content, keep_input=False)
    if fit.status.code != Code.OK:
        raise RuntimeError(f"client {context.node_id} could not fit: {fit.status.message}")
    return _reply(message, parameters_to_ndarrays(fit.parameters), fit.num_examples, fit.metrics)


class _Instance:
    """What a bare `client_fn` returns. It lives as long as the run, and handles one call at a time."""

    def __init__(self, client_fn: Callable[[Context], Any], context: Context) -> None:
        self._context = Context(context.run_id, context.node_id, context.node_config, RecordDict(), context.run_config)
        client = client_fn(self._context)
        self.client, self._lock = getattr(client, "numpy_client", client), threading.Lock()
        if not hasattr(self.client, "fit"):
            raise TypeError(f"expected a ClientApp, or a function that returns a NumPyClient; it returned {client!r}")
        context.state = wire.copy_records(self._context.state)

    def __call__(self, message: Message, context: Context) -> Message:
        with self._lock:
            self._restore(context.state)
            if message.metadata.message_type == "train":
                reply = _reply(message, *self.client.fit(*_opened(message)))
            else:
                loss, examples, metrics = self.client.evaluate(*_opened(message))
                reply = _reply(message, None, examples, {**metrics, "loss": loss})
            context.state = wire.copy_records(self._context.state)
        return reply

    def _restore(self, state: RecordDict) -> None:
        # In place, because the client may hold a reference to its state or to one of the records.
        own: Any = self._context.state
        for name in own.keys() - state.keys():
            del own[name]
        for name, values in state.items():
            if own.setdefault(name, values) is not values:
                own[name].clear()
                own[name].update(values)


class Clients:
    """The clients of a run.

    Attributes:
        initial: The initial model.
        warnings: What the user should know at the end.
    """

    def __init__(self, app: Any, initial: Any, run_config: Mapping[str, Any], weight_key: str) -> None:
        self._app, self._initial, self._run_config, self.weight_key = app, initial, dict(run_config), weight_key
        self.warnings: set[str] = set()
        self.may_cache_draws = False
        self.is_client_app = isinstance(app, ClientApp)
        self.runner = SharedMemory(functools.partial(execute, app), 1, can_move=False)

    def begin(self, count: int, seed: int, threads: int) -> None:
        """Creates the clients and the initial model."""
        places: list[dict[str, Any]] = [{"partition-id": index, "num-partitions": count} for index in range(count)]
        self.contexts = [Context(1, one["partition-id"] + 1, one, RecordDict(), self._run_config) for one in places]
        initial = self._initial
        app: App
        if self.is_client_app:
            app = functools.partial(_call_legacy, self._app) if self._app._call else self._app
        else:
            with seeded(seed_of(seed, "client_fn")):
                instances = [_Instance(self._app, context) for context in self.contexts]
                initial = instances[0].client.get_parameters({}) if initial is None else initial

            def app(message: Message, context: Context) -> Message:
                return instances[context.node_id - 1](message, context)

        self.initial = _named_arrays(initial)
        self.runner = SharedMemory(
            functools.partial(execute, app), min(threads or cores(), count), can_move=self.is_client_app
        )

    def call(self, call: Call) -> Outcome:
        """Calls a client. Its reply has a valid weight, and after training the arrays of the model in order."""
        outcome, kind = self.runner.call(call), call.message.metadata.message_type
        self.may_cache_draws |= outcome.may_cache_draws
        if outcome.is_early:
            return outcome
        if outcome.reply.has_error():
            raise RuntimeError(f"client {call.context.node_id} answered with an error: {outcome.reply.error}")
        place = f"the `{kind}` reply of the client with partition-id {call.context.node_id - 1}"
        self._check_weight(outcome.reply, place)
        if wire.is_training(call.message):
            self._align_arrays(outcome.reply.content, place)
        return outcome

    def _check_weight(self, reply: Message, place: str) -> None:
        key, metrics, kind = self.weight_key, metrics_of(reply), reply.metadata.message_type
        weight = metrics.get(key, 1)
        if key not in metrics:
            if key != wire.NUM_EXAMPLES:
                advice = "add it, or change `weighted_by_key`"
                raise ValueError(f"{place} has no metric `{key}`, only {sorted(metrics)}; {advice}")
            self.warnings.add(f"`{kind}` replies without `{key}` were weighted as 1 example; add it to their metrics")
            records = reply.content.metric_records
            records.setdefault(next(iter(records), "metrics"), MetricRecord())[key] = weight
        if not isinstance(weight, numbers.Real) or not 0 <= float(weight) <= _COUNT_MAX:
            raise ValueError(f"{place} has `{key}` = {weight!r}; return one number from 0 to {_COUNT_MAX}")

    def _align_arrays(self, content: RecordDict, place: str) -> None:
        if not content.array_records:
            raise ValueError(f"{place} has no ArrayRecord; return the trained model")
        name, arrays = next(iter(content.array_records.items()))
        # Clients that reply with a plain list have no names to match.
        ordered = [arrays[key] for key in self.initial] if arrays.keys() == self.initial.keys() else [*arrays.values()]
        found, expected = ([one.shape for one in model] for model in (ordered, [*self.initial.values()]))
        if [np.prod(shape) for shape in found] != [np.prod(shape) for shape in expected]:
            raise ValueError(f"{place} has arrays of shapes {found}, expected {expected}; `run_app` allows any reply")
        content[name] = ArrayRecord(dict(zip(self.initial, ordered, strict=True)))


def _named_arrays(model: Any) -> dict[str, Any]:
    if model is None:
        raise ValueError("a ClientApp needs `initial_arrays`, as Flower's strategies do")
    if isinstance(model, ArrayRecord):
        return {name: array.numpy() for name, array in model.items()}
    named = model.items() if isinstance(model, Mapping) else ((f"array{i}", array) for i, array in enumerate(model))
    return {name: np.array(np.asarray(array)) for name, array in named}


def round_config(config: Mapping[str, Any] | Callable[[int], Mapping[str, Any]], number: int) -> ConfigRecord:
    """The configuration of a round, with its number in both of Flower's spellings."""
    given = config(number) if callable(config) else config
    plain = {key: value.item() if isinstance(value, np.generic) else value for key, value in given.items()}
    return ConfigRecord({"server-round": number, "server_round": number, **plain})


def central_metrics(evaluation: Any) -> dict[str, float]:
    """The metrics in what an `evaluate_fn` returns: `(loss, metrics)`, metrics alone, or nothing."""
    return scalars({**evaluation[1], "loss": evaluation[0]} if isinstance(evaluation, tuple) else evaluation or {})
