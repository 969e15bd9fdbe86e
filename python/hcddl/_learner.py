"""A `hcddl.Learner` as the simulator calls it: with defaults for what is optional, and with each client's state."""

from __future__ import annotations

import contextlib
import itertools
import math
import threading
import warnings
from collections.abc import Callable
from contextvars import ContextVar
from dataclasses import dataclass, field
from types import ModuleType
from typing import Any

from . import _abandon
from ._errors import HcddlError, HcddlWarning
from ._extend import _COLUMNS, Learner
from ._jobs import SecretSeed
from ._state import State, Vector, checksum, from_floats, to_floats
from ._work import Work, declared_step


@dataclass
class Client:
    """The client whose job is running.

    Attributes:
        id: Its number, from 0; `None` during evaluation.
        version: The version of the server's model that the job started from.
        step: The number of batches that it trained on before this job.
        state: As `hcddl.client_state()`.
        payloads: The extra tensors that it received, and sends back with its changes.
        lr: The scenario's `training.optimizer.lr`, for a training loop of your own.
    """

    id: int | None = None
    version: int = 0
    step: int = 0
    state: State = field(default_factory=dict)
    payloads: dict[str, Any] = field(default_factory=dict)
    lr: float = 0.0
    _work: Work = field(default_factory=Work, repr=False)
    _steps: int | None = field(default=None, repr=False)


@dataclass
class Scored:
    """What the built-in metrics need to know of a learner; see `python/src/learner/scoring.rs`."""

    kind: str
    width: int
    predictions_per_sample: int
    held_out: list[tuple[int, int]]
    evaluated: int
    sites: list[str]


_current: ContextVar[Client] = ContextVar("client")


def run_as(client: Client, function: Callable[..., Any], *arguments: Any) -> Any:
    token = _current.set(client)
    try:
        return function(*arguments)
    finally:
        _current.reset(token)


def current_client() -> Client:
    try:
        return _current.get()
    except LookupError:
        raise HcddlError("no client is training; call this inside `train`, `gradient`, `loss` or `fit`") from None


def client_state() -> dict[Any, Any]:
    """The dictionary that the training client keeps from job to job and in checkpoints.

    It starts empty and is never sent. It may hold numbers, strings, bytes, arrays, tensors and containers of them.
    """
    return current_client().state


class _ResumeWatch:
    """Warns if a learner of a resumed run changes its attributes, whose earlier values no checkpoint holds."""

    # Attributes may be whole datasets, so they are compared only a few times.
    _AFTER_JOBS = (1, 4, 16, 64)

    def __init__(self, learner: Any, name: str) -> None:
        self._learner, self._name = learner, name
        self._lock, self._jobs = threading.Lock(), 0
        self._shards: set[int] = set()
        self._before: dict[str, int] | None = None
        self._is_done = getattr(learner, "_is_pure", False)

    def _checksums(self) -> dict[str, int]:
        return {name: checksum(value) for name, value in dict(getattr(self._learner, "__dict__", {})).items()}

    def started(self, shard: int, step: int) -> None:
        with self._lock:
            if step and shard not in self._shards and self._before is None and not self._is_done:
                self._before = self._checksums()
            self._shards.add(shard)

    def finished(self) -> None:
        with self._lock:
            if self._before is None or self._is_done:
                return
            self._jobs += 1
            if self._jobs in self._AFTER_JOBS and (changed := self._checksums().items() - self._before.items()):
                self._is_done = True
                names = ", ".join(f"`self.{name}`" for name, _ in sorted(changed))
                message = (
                    f"the learner `{self._name}` keeps state in {names}, which the resumed run has not restored; "
                    "keep it in `hcddl.client_state()`, which is checkpointed"
                )
                warnings.warn(message, HcddlWarning, stacklevel=1)


@dataclass
class _Job:
    learner: Any
    client: Client
    watch: _ResumeWatch
    seed: type[int]
    meter: Any

    def _call(self, method: Callable[..., Any], *arguments: Any) -> Any:
        with self.meter.running() if self.meter else contextlib.nullcontext():
            return run_as(self.client, method, *arguments)

    def gradient(self, batch: int, params: Vector, key: int) -> Any:
        return self._call(self.learner.gradient, self.client.id, batch, params, self.seed(key))

    def clipped_sum(self, indices: list[int], params: Vector, clip: float, key: int) -> Any:
        return self._call(self.learner.clipped_sum, indices, params, clip, self.seed(key))

    def train(self, params: Vector, steps: int, key: int, is_abandoned: _abandon.Flag | None) -> Any:
        client = self.client
        try:
            with _abandon.when(is_abandoned):
                return self._call(self.learner.train, client.id, client.version, params, steps, self.seed(key))
        except _abandon.Abandoned:
            # The simulator discards this result.
            return params, 0.0, 0

    def steps(self) -> int | None:
        """Those that a training loop has taken, if they were counted."""
        return self.client._steps

    def work(self) -> Work:
        work: Work = self.meter.work() if self.meter else self.client._work
        return work

    def finish(self) -> Vector | None:
        self.watch.finished()
        return to_floats(self.client.state)


def _uses_pytorch(learner: Any) -> bool:
    """By what its training refers to, so that the result does not depend on what else was imported."""
    method = getattr(getattr(learner, "gradient", None) or getattr(learner, "train", None), "__func__", None)
    values = [*getattr(learner, "__dict__", {}).values(), *getattr(method, "__globals__", {}).values()]
    homes = (
        getattr(one, "__name__", "") if isinstance(one, ModuleType) else getattr(one, "__module__", "")
        for one in values
    )
    return any(str(home).partition(".")[0] == "torch" for home in homes)


class Adapter:
    """Wraps a learner whose `begin` has run. `python/src/learner/build.rs` reads the attributes."""

    def __init__(self, learner: Any, name: str, ignores_init_from: bool) -> None:
        self._learner, self._watch = learner, _ResumeWatch(learner, name)
        self.tensors = [(tensor[0], tensor[1]) for tensor in learner.tensors]
        ranges = itertools.pairwise(itertools.accumulate((math.prod(shape) for _, shape in self.tensors), initial=0))
        self.averaged = list(itertools.compress(ranges, (any(tensor[2:]) for tensor in learner.tensors)))
        declared = declared_step(
            learner.flops, max(learner.batch, 1), sum(math.prod(shape) for _, shape in self.tensors)
        )
        step: tuple[list[Any], float] = getattr(learner, "_counted_step", declared)
        self.kernels, self.working_set = step
        self.has_accuracy = bool(getattr(learner, "_has_accuracy", True))
        self.has_validation = getattr(learner, "_has_validation", hasattr(learner, "evaluate_validation"))
        self.is_parallel = bool(getattr(learner, "_parallel", False))
        self.fingerprint = getattr(learner, "_data_fingerprint", None)
        self.frozen_checksum = getattr(learner, "_frozen_checksum", None)
        self.reported = getattr(learner, "_reported", [])
        self.imitate_loaders = getattr(learner, "_imitate_loaders", lambda: None)
        self.report_per_batch = getattr(learner, "_report_per_batch", lambda: None)
        self.begin_simulation = getattr(learner, "_begin_simulation", lambda _: None)
        self.serves_one_run = getattr(learner, "_serves_one_run", False)
        why = " on the clients' steps, which your code takes; set the learning rate there"
        own_steps = [] if hasattr(learner, "gradient") else [("training.optimizer", why), ("training.schedule", why)]
        self.overridden_keys = getattr(learner, "_overridden_keys", own_steps)
        self.counts_work = bool(getattr(learner, "_counts_work", False))
        self.scored: Scored | None = getattr(learner, "_scored", None)
        self.notes = list(getattr(learner, "_notes", []))
        self.if_uncounted = getattr(learner, "_if_uncounted", None)
        self._new_meter: Callable[[], Any] = lambda: None
        # Identity tells the inherited default from a 0 that was written.
        if learner.flops is Learner.flops and not self.counts_work:
            self.if_uncounted = (
                f"the cost of the learner `{name}` is unknown, so its steps take almost no virtual time; set its "
                "`flops` to the operations of one sample's forward pass, or to 0 if the devices have a `step_time`"
            )
            if _uses_pytorch(learner):
                from ._torch_meter import Meter

                self._new_meter, self.counts_work = Meter, True
            else:
                self.notes.append(self.if_uncounted)
        if ignores_init_from:
            self.notes.append(f"`training.init_from` has no effect: the learner `{name}` creates its initial model")

    def first(self, seed: int) -> Any:
        return self._learner.first(seed)

    def start(self, shard: int, version: int, step: int, state: Vector | None, is_secret: bool) -> _Job:
        self._watch.started(shard, step)
        client = Client(shard, version, step, from_floats(state))
        return _Job(self._learner, client, self._watch, SecretSeed if is_secret else int, self._new_meter())

    def evaluate(
        self, params: Vector, shard: int | None, on_validation: bool, with_outputs: bool, state: Vector | None
    ) -> Any:
        """Changes of a client's state are dropped."""
        return run_as(Client(state=from_floats(state)), self._evaluate, params, shard, on_validation, with_outputs)

    def _evaluate(
        self, params: Vector, shard: int | None, on_validation: bool, with_outputs: bool
    ) -> tuple[float, float, int, dict[str, float], tuple[Vector, Vector] | None]:
        on_validation, outputs = on_validation and self.has_validation, None
        if self.scored:
            loss, accuracy, samples, *more, outputs = self._learner.score(params, shard, on_validation, with_outputs)
        elif on_validation:
            loss, accuracy, samples, *more = self._learner.evaluate_validation(params)
        else:
            loss, accuracy, samples, *more = self._learner.evaluate(params, shard)
        metrics = dict(*more)
        if taken := sorted(metrics.keys() & {*_COLUMNS, "loss", "accuracy"}):
            raise ValueError(f"every evaluation already has a column {taken[0]!r}; give your metric another name")
        return loss, accuracy, samples, metrics, outputs
