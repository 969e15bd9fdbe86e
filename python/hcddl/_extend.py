"""What Python adds to scenarios: policies, folds, models and so on, each under a name."""

from __future__ import annotations

import base64
import collections
import contextlib
import functools
import inspect
import itertools
import json
import re
import threading
from collections.abc import Callable, Iterator, Mapping
from typing import Any

import numpy as np

from . import _hcddl
from ._client_job import ClientJob
from ._data import Arrays
from ._device_modules import note_origin
from ._first_guess import as_component
from ._errors import warn
from ._weights import Weights


# What is written as a list of what is in it, and made of that again.
_LISTED: dict[str, Callable[[Any], Any]] = {
    "dict": dict, "Counter": lambda items: collections.Counter(dict(items)), "OrderedDict": collections.OrderedDict,
    "tuple": tuple, "set": set, "frozenset": frozenset, "Weights": lambda parts: Weights(*parts),
}
# Longer arrays are stored as bytes, which is many times faster.
_LISTED_MAX = 64
# What a `defaultdict` may begin its members with.
_BEGINNINGS: dict[str, Callable[[], Any] | None] = {
    "None": None, **{one.__name__: one for one in (int, float, list, dict, set, str, bool, tuple)},
}


def _packed(value: Any) -> Any:
    """A value as JSON has it. What that would change (a tuple, a key that is a number) says what it was. Types that derive from these
    may hold more than is seen: they are refused."""
    kind = type(value)
    if value is None or kind in (bool, int, float, str):
        return value
    if kind is list:
        return [_packed(one) for one in value]
    if kind is dict and all(type(key) is str and key != "is" for key in value):
        return {key: _packed(one) for key, one in value.items()}
    if kind in (dict, collections.Counter, collections.OrderedDict):
        return {"is": kind.__name__, "of": [[_packed(key), _packed(one)] for key, one in value.items()]}
    if kind is collections.defaultdict:
        beginning = getattr(value.default_factory, "__name__", "None")
        if _BEGINNINGS.get(beginning, _packed) is value.default_factory:
            return {"is": "defaultdict", "of": [[_packed(key), _packed(one)] for key, one in value.items()], "begins": beginning}
        raise TypeError(f"a defaultdict of {value.default_factory!r} cannot be written down: `int`, `float`, `list` and so on can")
    if kind is tuple:
        return {"is": "tuple", "of": [_packed(one) for one in value]}
    if kind in (set, frozenset):
        # In an order of its own: that of a set differs from process to process.
        return {"is": kind.__name__, "of": sorted((_packed(one) for one in value), key=json.dumps)}
    if kind is collections.deque:
        return {"is": "deque", "of": [_packed(one) for one in value], "most": value.maxlen}
    if kind is Weights:
        return {"is": "Weights", "of": [_packed(value.vector), _packed(value._layout), _packed(value._statistics)]}
    if kind is np.ndarray and value.dtype.kind in "biuf" and value.size > _LISTED_MAX:
        return {"is": "base64", "of": base64.b64encode(value.tobytes()).decode(), "type": value.dtype.str, "shape": value.shape}
    if isinstance(value, (np.ndarray, np.generic)) and value.dtype.kind in "biuf":
        return {"is": "array", "of": value.tolist(), "type": str(value.dtype), "shape": None if isinstance(value, np.generic) else value.shape}
    raise TypeError(f"a {kind.__name__} cannot be written down")


def _unpacked(value: Any) -> Any:
    """What `_packed` was given."""
    if isinstance(value, list):
        return [_unpacked(one) for one in value]
    if not isinstance(value, dict):
        return value
    if "is" not in value:
        return {key: _unpacked(one) for key, one in value.items()}
    if value["is"] == "array":
        array = np.array(value["of"], dtype=value["type"])
        return array[()] if value["shape"] is None else array.reshape(value["shape"])
    if value["is"] == "base64":
        return np.frombuffer(base64.b64decode(value["of"]), value["type"]).reshape(value["shape"]).copy()
    items = [_unpacked(one) for one in value["of"]]
    if value["is"] == "deque":
        return collections.deque(items, value["most"])
    if value["is"] == "defaultdict":
        return collections.defaultdict(_BEGINNINGS[value["begins"]], items)
    return _LISTED[value["is"]](items)


def _slots(kind: type) -> list[str]:
    """Names of the attributes that objects of a class keep in slots."""
    names = []
    for one in kind.__mro__:
        slots = one.__dict__.get("__slots__", ())
        for name in [slots] if isinstance(slots, str) else slots:
            private = name.startswith("__") and not name.endswith("__")
            names.append(f"_{one.__name__.lstrip('_')}{name}" if private else name)
    return [name for name in names if name not in ("__dict__", "__weakref__")]


def attributes(owner: Any) -> dict[str, Any]:
    in_slots = {name: getattr(owner, name) for name in _slots(type(owner)) if hasattr(owner, name)}
    return {**getattr(owner, "__dict__", {}), **in_slots}


def set_attributes(owner: Any, values: dict[str, Any]) -> None:
    slots = _slots(type(owner))
    # Not by `setattr`, which a frozen class refuses.
    for name in [name for name in values if name in slots]:
        object.__setattr__(owner, name, values.pop(name))
    if values:
        vars(owner).update(values)


def as_text(values: dict[str, Any]) -> str:
    return json.dumps(_packed(values))


class _Stateful:
    """Keeps its attributes in checkpoints: numbers, texts, arrays, and lists, tuples, sets and dictionaries of them. With others,
    override `save` and `load`."""

    def save(self) -> str:
        """Its state as text, for a checkpoint."""
        return as_text(attributes(self))

    def load(self, state: str) -> None:
        """Continues from the text of `save`."""
        set_attributes(self, _unpacked(json.loads(state)))


class _CurrentServer:
    """The `Server`, while `on` or `rule` runs."""

    # No property, so that a policy can still have an attribute of this name.
    def __get__(self, policy: Any, kind: Any = None) -> _hcddl.Server:
        return _hcddl.current_server()


class Policy(_Stateful):
    """An algorithm: `on` decides when a server aggregates and who trains, `rule` computes the next model, and `client`
    is what a worker does with a job. Only `on` is required, and `Buffered` and `Rounds` provide it.

    Attributes:
        update: What clients send: `gradient`, `delta` (after local steps) or `model`. With a `rule` or a `client`, the default is `delta`.
        fold: The aggregator, as in a scenario. The default `mean` divides the weights by their count, `normalized` by
            their sum, and `sum` not at all.
        optimizer: How the result is applied to the model, as in a scenario. The default `sgd` has a rate of 0.1 for
            gradients, and of 1 for deltas and models.
        rounds: Whether it commits in rounds with a barrier; then a server of a tree waits for its parent.
        selects_clients: Whether it may leave a client without work for good. Tests then warn of that, and do not fail.
        hears_parent: Whether a local server gets the event `parent` when it has adopted its parent's model.
        decides_pushes: Whether a local server pushes only on `Verdict(push=...)`. It then also hears its parent.
        initial_models: The number of `server.initial_models`.
        assigned_steps_max: The most steps of a job, if the policy assigns them all in the place of `training.local`.
        uses_start: Whether the server keeps the models that running jobs started from. By default it does if the code of
            `rule` needs them.
        collects: Whether it uses `Verdict(collect=...)`. Default: whether the code of `on` does.
        corrects_steps: Whether `client` changes single steps, which a `fit` of your own cannot do. Default: whether its code does.
    """

    update: str = "gradient"
    fold: str = "mean"
    optimizer: str = "sgd"
    rounds: bool = False
    selects_clients: bool = False
    hears_parent: bool = False
    decides_pushes: bool = False
    initial_models: int = 0
    assigned_steps_max: int | None = None
    uses_start: bool | None = None
    collects: bool | None = None
    corrects_steps: bool | None = None
    server = _CurrentServer()

    def __init_subclass__(cls, **options: Any) -> None:
        super().__init_subclass__(**options)
        if isinstance(vars(cls).get("aggregator"), str):
            warn(f"`{cls.__name__}.aggregator` has no effect; a policy names its aggregator in `fold`")

    def after_restart(self, state: str) -> None:
        """Called on a new object with the text of `save`, when its server starts again without its running jobs.

        By default a policy with a `rule` or a `client` keeps all its attributes, and any other keeps nothing. The event
        `start` follows, on which a policy forgets its jobs and pending updates.
        """
        from ._algorithm import code_of

        if code_of(type(self)).hooks:
            self.load(state)

    def on(self, event: _hcddl.Event, server: _hcddl.Server) -> _hcddl.Verdict | None:
        """Handles one event. The result must depend only on the arguments and the policy's own state."""
        raise NotImplementedError

    def rule(self, model: Weights, updates: list[_hcddl.Update]) -> Weights:
        """Returns the server's next model, in the place of the aggregator and the optimiser. The updates are those of a
        verdict's `fold`, ordered by sender, without any that are not finite. If none is left, the model stays as it is."""
        raise NotImplementedError

    def client(self, job: ClientJob) -> Weights | tuple[Weights, dict[str, Any]]:
        """Runs at a worker, and returns its new model, or that and named values for `update.extra`. Here `self` has only
        what `__init__` has set."""
        return job.train()

    def further_models(self) -> dict[str, Weights]:
        """Models by name, which the end of a run scores and saves as `model.NAME.safetensors` beside the root's own."""
        return {}


class Selector(_Stateful):
    """Selects the clients of a round (`tiers.global.selector`)."""

    def select(self, wanted: int, candidates: list[int], round: int, server: _hcddl.Server) -> list[int]:
        """Returns the requested number of distinct candidates."""
        raise NotImplementedError

    def heard(self, answer: dict[str, Any]) -> None:
        """Called for each update, with `child`, `round`, `seconds`, `samples` and `loss`."""


class ServerOptimizer:
    """Applies a descent direction to the server's model (`tiers.global.optimizer`).

    Attributes:
        slots: Number of state vectors that it keeps.
    """

    slots: int = 0

    def step(self, model: np.ndarray, gradient: np.ndarray, state: list[np.ndarray], step: int) -> np.ndarray:
        """Returns the new model `[n]`; changes `state` in place. Steps count from 1."""
        raise NotImplementedError


class Codec:
    """Compresses updates or models (`tiers.global.compression`).

    Attributes:
        error_feedback: Whether the compression error is added to the next update.
        for_models: Whether it is accurate enough for models (`compression.down`) as well as updates.
    """

    error_feedback: bool = False
    for_models: bool = False

    def size(self, n: int) -> int:
        """Bytes of `n` encoded values."""
        raise NotImplementedError

    def encode(self, values: np.ndarray, stream: _hcddl.RandomStream) -> bytes:
        """Encodes values `[n]`."""
        raise NotImplementedError

    def decode(self, data: bytes, n: int) -> np.ndarray:
        """Returns values `[n]`."""
        raise NotImplementedError


class Model:
    """A custom network, trained with the simulator's datasets, optimisers and policies; see `hcddl.torch.model` for PyTorch.

    Attributes:
        tensors: Name, shape and whether it is a running statistic, for each tensor in flat order; known after `begin`.
        loss: `cross_entropy`, `nll`, `binary_cross_entropy` or `mean_squared`.
        flops: Operations of one sample's forward pass, used to model compute time.
    """

    tensors: list[tuple[str, list[int], bool]]
    loss: str = "cross_entropy"
    flops: float = 0.0

    def begin(self, shape: dict[str, Any]) -> None:
        """Receives the sample format: `image` (channels, height, width) or `vocabulary`, `output`, `outputs`, `sequence`."""

    def first(self, seed: int) -> np.ndarray:
        """Returns the initial parameters `[n]`."""
        raise NotImplementedError

    def forward(self, params: np.ndarray, x: np.ndarray, batch: int, steps: int, training: int | None) -> np.ndarray:
        """Outputs of a batch. `training` is the random seed, or `None` when evaluating."""
        raise NotImplementedError

    def backward(self, dy: np.ndarray) -> np.ndarray:
        """The gradient `[n]` for the last forward pass on this thread. Entries of running statistics hold their new values."""
        raise NotImplementedError


class Learner:
    """Custom training that replaces the model and dataset (`learner:` in a scenario).

    Implement either `gradient`, which works with every policy, or `train`, which runs its own training loop:

        gradient(shard, batch, params, key) -> (gradient, loss, samples)
        train(shard, version, params, steps, key) -> (params, loss, samples)

    Both must depend only on their arguments and `hcddl.client_state()`; seed all randomness with `key`.
    `hcddl.tune` also needs `evaluate_validation(params)`, which returns what `evaluate` does, for validation data.

    Attributes:
        tensors: Name and shape of each tensor in flat order; known after `begin`. A third item `True` marks a statistic or extra
            payload: its entries in the result are values, which servers average.
        batch: Samples in a batch.
        flops: Operations of one sample's forward pass, used to model compute time. Default: PyTorch's are counted.
    """

    tensors: list[tuple[str, list[int]]]
    batch: int = 1
    flops: float = 0.0

    def begin(self, shards: int, seed: int) -> None:
        """Receives the number of training nodes and the run's data seed."""

    def samples(self, shard: int) -> int:
        """Returns a node's number of training samples."""
        return 1

    def first(self, seed: int) -> np.ndarray:
        """Returns the initial parameters `[n]`."""
        raise NotImplementedError

    def evaluate(self, params: np.ndarray, shard: int | None) -> tuple[float, float, int]:
        """Mean loss, accuracy and number of samples: of the test set, or of a node's own samples. A fourth item may hold
        further metrics by name."""
        raise NotImplementedError


def _snake(name: str) -> str:
    return re.sub(r"(?<=[a-z0-9])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])", "_", name).lower().strip("_<>")


_numbers = itertools.count(1)
# Which registration of a name is the newest.
_newest: dict[tuple[str, str], int] = {}
# Names that somebody has chosen, and how many runs under way use a name.
_chosen: set[tuple[str, str]] = set()
_used: collections.Counter[tuple[str, str]] = collections.Counter()
_lock = threading.Lock()
# Arrays whose runs are gone.
_unused: collections.deque[str] = collections.deque()


def add(kind: str, name: str, thing: Any, make: Callable[..., Any], summary: str, options: list[str]) -> None:
    """Adds a row that `make` builds; from then on `thing` stands for it where a name may stand.

    Raises:
        ValueError: When the program has that name.
    """
    if kind == "metrics" and name in _COLUMNS:
        raise ValueError(f"every table of evaluations has a column {name!r} already: give your metric another name")
    if _hcddl.is_built_in(kind, name):
        raise ValueError(f"{name!r} is one of the built-in {kind}: give yours another name, as with `name=\"my_{name}\"`")
    _chosen.add((kind, name))
    _add(kind, name, thing, make, summary, options)
    note_origin(name)


def _add(kind: str, name: str, thing: Any, make: Callable[..., Any], summary: str, options: list[str]) -> None:
    _hcddl.register(kind, name, make, summary, options)
    note_origin(name, "__main__")
    number = _newest[kind, name] = next(_numbers)
    thing.__hcddl__ = (kind, name, number, (make, summary, options))


def _free(kind: str, name: str) -> str:
    """The name, with a number behind it when the program, a decorator or a run under way has it."""
    names = itertools.chain([name], (f"{name}_{number}" for number in itertools.count(2)))
    return next(one for one in names if not (_hcddl.is_built_in(kind, one) or (kind, one) in _chosen or _used[kind, one]))


def _row(thing: Callable[..., Any], called: bool, **flags: bool) -> tuple[Callable[..., Any], str, list[str]]:
    """What builds it, a line about it, and its options. What is `called` does its work when called, so that its options are its
    keyword-only parameters."""
    summary = (inspect.getdoc(thing) or "in Python").split("\n")[0]
    parameters = inspect.signature(thing).parameters.values()
    is_class = inspect.isclass(thing)
    if called and not is_class:
        options = [one.name for one in parameters if one.kind is inspect.Parameter.KEYWORD_ONLY]

        def make(**options: Any) -> Callable[..., Any]:
            made = functools.partial(thing, **options)
            vars(made).update(flags)
            return made

    else:
        takes = (inspect.Parameter.POSITIONAL_OR_KEYWORD, inspect.Parameter.KEYWORD_ONLY)
        options = [one.name for one in parameters if one.kind in takes]
        make = thing
        for flag in filter(flags.get, flags):
            setattr(thing, flag, True)
    return make, summary, options


# What every table of evaluations has.
_COLUMNS = ("version", "virtual_time_s", "updates", "bytes", "energy_j")


def _decorator(kind: str, what: str, called: bool = False) -> Callable[..., Any]:
    def decorate(thing: Any = None, /, *, name: str | None = None) -> Any:
        if thing is None:
            return functools.partial(decorate, name=name)
        thing = thing if callable(thing) else as_component(kind, thing)
        add(kind, name or _snake(thing.__name__), thing, *_row(thing, called))
        return thing

    decorate.__doc__ = f"{what} `name` is the name used in scenarios; the default is its own name in snake case."
    return decorate


policy = _decorator("policies", "Registers a class that derives from `Policy`.")
selector = _decorator("selectors", "Registers a class that derives from `Selector`.")
server_optimizer = _decorator("optimizers", "Registers a class that derives from `ServerOptimizer`.")
codec = _decorator("codecs", "Registers a class that derives from `Codec`.")
model = _decorator("models", "Registers a class that derives from `Model`.")
learner = _decorator("learners", "Registers a class that derives from `Learner`.")


def fold(thing: Any = None, /, *, name: str | None = None, by_samples: bool = False, robust: bool = False) -> Any:
    """Registers an aggregator: a function from updates `[k, n]`, weights `[k]` and the server's model `[n]` to `[n]`.

    Args:
        thing: The function, whose keyword-only parameters are the options that scenarios may give, or a class, whose
            attributes are kept in checkpoints.
        name: The name used in scenarios. Default: its own name in snake case.
        by_samples: Whether weights include each client's number of samples, as in `fedavg`. Otherwise
            they are only what the policy gives an update, usually 1.
        robust: Whether it defends against faulty clients. Batch-norm statistics and extra vectors, such as SCAFFOLD's, are then
            aggregated by their median instead of their mean.
    """
    if thing is None:
        return functools.partial(fold, name=name, by_samples=by_samples, robust=robust)
    add("folds", name or _snake(thing.__name__), thing, *_row(thing, True, by_samples=by_samples, robust=robust))
    return thing


def server_rule(thing: Any = None, /, *, name: str | None = None) -> Any:
    """Registers `rule(model, updates, state)`, which returns the server's next model, as an aggregator.

    Models are dictionaries of NumPy arrays, and tensors that the result leaves out stay as they are. `updates` is a list
    of `ClientUpdate`. Models also have the arithmetic of `Weights`, which the rule may return. `state` is a dictionary that is kept from commit to commit and in checkpoints.

    Args:
        thing: The function; its keyword-only parameters are the options that scenarios may give.
        name: The name used in scenarios. Default: its own name in snake case.
    """
    if thing is None:
        return functools.partial(server_rule, name=name)
    add("folds", name or _snake(thing.__name__), thing, *_row(thing, True, _is_named=True))
    return thing


latency = _decorator(
    "latencies", "Registers a function of a random stream that returns seconds.", called=True
)
partition = _decorator(
    "partitions",
    "Registers a function of the labels, the number of shards and a seed that returns the sample indices of each shard.",
    called=True,
)
metric = _decorator(
    "metrics",
    "Registers a function of the run's state (`time`, `train_loss`, `models`) that returns a number, or several by name.",
    called=True,
)



def data(name: str, train: tuple[Any, Any], test: tuple[Any, Any]) -> None:
    """Registers arrays as a dataset: `dataset: NAME` in scenarios.

    Args:
        name: The name used in scenarios.
        train: Samples `[n, ..]` and their targets `[n]` (classes) or `[n, m]` (numbers) to train on.
        test: The test set, in the same format.
    """
    if _hcddl.is_built_in("data", name):
        raise ValueError(f"{name!r} is a built-in dataset: give yours another name")
    prepared = Arrays(train, test)
    note_origin(name)
    _hcddl.register("data", name, lambda: prepared, "arrays of NumPy", [])


aggregator = fold
dataset = data


def _held(kind: str, thing: Any) -> str:
    """The name under which a class or arrays can be found now."""
    if kind == "data":
        arrays = Arrays(*thing)
        # Of what is in them: the same arrays are found again, in other processes too.
        name = f"arrays_{arrays.digest()}"
        note_origin(name, "__main__")
        _hcddl.register("data", name, lambda: arrays, "arrays of NumPy", [])
        return name
    thing = as_component(kind, thing)
    if not callable(thing):
        raise TypeError(f"expected a name or a class, found {thing!r}")
    # Its own, not that of a class that it derives from.
    known = getattr(thing, "__dict__", {}).get("__hcddl__")
    if known is None or known[0] != kind:
        _add(kind, _free(kind, _snake(thing.__name__)), thing, *_row(thing, kind == "folds"))
    elif _newest[known[:2]] != known[2]:
        # Another one of that name has taken its place.
        _add(kind, _free(kind, known[1]), thing, *known[3])
    return thing.__hcddl__[1]


@contextlib.contextmanager
def named(kind: str, thing: Any) -> Iterator[Any]:
    """What a scenario calls a thing meanwhile: a choice stays as it is, a class gets a name if it has none."""
    if isinstance(thing, (str, Mapping)):
        yield thing
        return
    with _lock:
        name = _held(kind, thing)
        _used[kind, name] += 1
    _settle()
    try:
        yield name
    finally:
        if kind == "data":
            release(name)
        else:
            with _lock:
                _used[kind, name] -= 1
            _settle()


def lasting_name(kind: str, thing: Any) -> str:
    """The name of a class within a scenario's text, which may be run at any later time."""
    with _lock:
        name = _held(kind, thing)
        _used[kind, name] += 1
    _settle()
    return name


def keep(name: str) -> None:
    """Arrays have one more user."""
    with _lock:
        _used["data", name] += 1
    _settle()


def release(name: str) -> None:
    """Arrays have one user less; without any they are forgotten. May be called in the middle of anything: waits for nobody."""
    _unused.append(name)
    _settle()


def _settle() -> None:
    """Does what `release` has asked for; whoever has the lock comes here after it."""
    while _unused and _lock.acquire(blocking=False):
        try:
            while _unused:
                name = _unused.popleft()
                _used["data", name] -= 1
                if not _used["data", name]:
                    _hcddl.forget("data", name)
        finally:
            _lock.release()
