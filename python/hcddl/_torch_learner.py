"""The learner behind `hcddl.torch.learner`: prepares module and data, and hands jobs to workers."""

from __future__ import annotations

import importlib
import warnings
from collections.abc import Callable
from dataclasses import astuple, dataclass
from typing import Any

import torch

from . import _outside_state
from ._aggregator import PAYLOAD
from ._dry_run import dry_run
from ._errors import HcddlWarning
from ._jobs import Workers, seed_of, seeded
from ._learner import Scored, current_client
from ._state import Vector
from ._torch_batches import Data
from ._torch_data import Settings, checked, class_labels, dataset_of, hold_out, is_per_client, of_sites, subsets
from ._torch_frozen import FrozenWeights
from ._torch_loop import Position
from ._torch_probe import Findings, Probe
from ._torch_replica import Replica, build, use_threads
from ._torch_trainer import Task, Trained, Trainer
from ._torch_weights import pretrained


@dataclass
class _TorchLearner:
    name: str
    make: Callable[[], torch.nn.Module]
    task: Task
    data: Any
    test: Any
    labels: Any
    collate: Any
    given_flops: float | str | None
    validation: Any = None
    sites: Any = None

    _parallel = True
    _is_pure = True

    def _configure(self, given: dict[str, Any]) -> int | None:
        """Receives the scenario's settings. Returns the number of samples to partition, if there are any."""
        settings = self._settings = Settings(**given)
        self._notes: list[str] = []
        self._overridden_keys: list[tuple[str, str]] = []
        if self.sites:
            self.data, self.test, self.validation = of_sites(self.sites, settings)
        if settings.is_private:
            self._check_private()
        if self.task.fit and not settings.is_plain_sgd:
            self._notes.append(
                "`fit` replaces `training.optimizer` and `training.schedule`; it sees only `client().lr`"
            )
        if not is_per_client(self.data):
            return len(dataset_of(checked(self.data, "`data`")))
        if settings.partition != "iid" or settings.test_fraction is not None or self.labels is not None:
            self._notes.append("`partition` and `labels` have no effect: `data` has a dataset for each client")
        return None

    def _check_private(self) -> None:
        settings, is_central = self._settings, not is_per_client(self.data)
        if self.task.fit:
            raise ValueError("`training.privacy` cannot clip the steps of `fit`; pass `loss=`, or use Opacus in `fit`")
        if self.test is None and not (is_central and settings.test_fraction is not None):
            raise ValueError("`training.privacy`: exact scores on the training data would reveal them; pass `test=`")
        if is_central and settings.partition not in ("iid", "slices", "quantity", "file"):
            raise ValueError(
                f"`training.privacy`: with `partition: {settings.partition}`, one label changes where other samples "
                "go; use `iid`, or pass a dataset for each client"
            )

    def _labels(self) -> list[int] | None:
        if self._settings.partition == "iid":
            return None
        with seeded(self._settings.data_seed):
            return class_labels(dataset_of(self.data), self.labels)

    def _assign(self, shards: list[list[int]]) -> None:
        if (fraction := self._settings.test_fraction) is not None:
            if self.test is not None:
                raise ValueError("both `test` and `partition.test_share` provide test data; remove one of them")
            shards, held = hold_out(shards, fraction, self._settings.data_seed)
            self.test = subsets(self.data, held, for_training=False)
        self.data = subsets(self.data, shards, for_training=True)

    def begin(self, shards: int, seed: int) -> None:
        if self.test is None:
            self._notes.append("the reported metrics are those of the training data; pass `test=` for held-out data")
        with seeded(seed):
            use_threads(self.task.threads)
            trainer = self._trainer = self._new_trainer()
            trainer.frozen = FrozenWeights(trainer.replica)
            found = self._probe(trainer, seed)
            found.apply(trainer)
            self._adopt(found)
            self._first, self._snapshot, self._compared_at = trainer.first(), trainer.snapshot(), 0
            self._frozen_checksum = trainer.frozen.checksum or None
            self._data_fingerprint = f"{trainer.data.sizes} {trainer.frozen.checksum}"
        replica = trainer.replica
        self.tensors = [(name, list(replica.tensors[name].shape), name in replica.buffers) for name in replica.names]
        self.tensors += [(PAYLOAD + name, list(tensor.shape), True) for name, tensor in trainer.payloads.items()]
        is_on_cpu = replica.parameter_values()[0].is_cpu
        self._workers = Workers(trainer, count=None if is_on_cpu and self._parallel else 1, fork=self.task.threads == 1)

    def _new_trainer(self) -> Trainer:
        settings, device = self._settings, self.task.device
        data = Data(self.data, self.test, settings, self.collate, device, self.validation)
        idle = [client for client, shard in enumerate(data.shards) if shard.is_idle]
        if idle:
            message = (
                f"the loader of client {idle[0]} has no batch: `drop_last` drops all {data.sizes[idle[0]]} samples"
            )
            if not self.task.fit or len(idle) == len(data.shards):
                raise ValueError(f"{message}; turn it off, or use smaller batches")
            self._notes.append(f"{message}, so it returns the model unchanged")
        if any(shard.has_loader for shard in data.shards):
            why = ": the loaders in `data` make the batches"
            self._overridden_keys += [(f"training.{key}", why) for key in ("batch_size", "shuffle", "drop_last")]
        module = build(self.make, settings.init_seed)
        trainer = Trainer(self.task, Replica(module if device is None else module.to(device)), data, settings.lr)
        if settings.init_from:
            payloads = {PAYLOAD + name: tensor for name, tensor in trainer.payloads.items()}
            loaded, notes = pretrained(settings.init_from, module, payloads)
            trainer.payloads = {name: loaded.pop(PAYLOAD + name, own) for name, own in trainer.payloads.items()}
            trainer.replica.overrides = loaded
            self._notes += notes
        return trainer

    def _probe(self, trainer: Trainer, seed: int) -> Findings:
        if self.task.fit:
            # Optimisers import it, which would take seconds in each process.
            importlib.import_module("torch._dynamo")
        probe = Probe(trainer, self.name, self.given_flops)
        try:
            return dry_run(probe, seed)
        except Exception as error:  # noqa: BLE001 (a mistake is raised again here, where a debugger can follow)
            self._notes.append(
                f"your code sees a trial step before the run, because that failed in a process of its own ({error}); "
                "what it keeps in `hcddl.client_state()` is not affected"
            )
        return probe()

    def _adopt(self, found: Findings) -> None:
        trainer, data = self._trainer, self._trainer.data
        self.batch, self.flops, self._counts_work = found.batch, found.flops, trainer.counts_work
        if found.counted_step:
            self._counted_step = found.counted_step
        self._reported = [name for name in trainer.reported if name not in self.task.payloads]
        self._has_accuracy = "accuracy" in found.metrics
        kind = {"other": "", "regression": "numbers"}.get(trainer.meaning.task, "classes")
        sites = [folder.name for folder in self._settings.sites]
        held_out = [data.held_out(client) for client in range(len(data.sizes))]
        self._scored = Scored(kind, *found.shape, held_out, sum(data.held_out(None)), sites)
        self._notes += found.notes
        if self.task.fit and not found.reads_rate:
            why = " on the clients' steps: `fit` does not read its learning rate from `hcddl.torch.client().lr`"
            self._overridden_keys.append(("training.optimizer", why))
        if sites and (own := sorted(found.metrics - {"loss", "accuracy"})):
            keys = "`evaluation.objective`, `evaluation.best` or `training.target`"
            self._notes.append(f"sites report your metrics {own} only if {keys} names them")
        if found.outside_state:
            self._parallel = False
            self._notes.append(_outside_state.warning(found.outside_state, is_late=False))

    def _imitate_loaders(self) -> None:
        self._trainer.data.imitate_loaders()

    def _report_per_batch(self) -> None:
        self._trainer.reports_per_batch = self._trainer.data.keeps_first_draw = True

    def _note_state(self, changed: list[str]) -> None:
        if changed and self._parallel:
            self._parallel = False
            message = _outside_state.warning(changed, is_late=self._workers.stay_here())
            warnings.warn(message, HcddlWarning, stacklevel=1)

    def _batching(self, shard: int) -> tuple[int, int]:
        own = self._trainer.data.shards[shard]
        return own.batch, own.batches_per_epoch

    def samples(self, shard: int) -> int:
        return self._trainer.data.sizes[shard]

    def first(self, seed: int) -> Vector:
        # The module was built from this seed: a study makes a learner for each.
        return self._first

    def score(self, params: Vector, shard: int | None, on_validation: bool, with_outputs: bool) -> tuple[Any, ...]:
        seed = seed_of(self._settings.data_seed, *(["validation"] if on_validation else ["evaluation", str(shard)]))
        state = current_client().state.get("encoded", b"")
        metrics, samples, outputs = self._workers.call(
            seed, "evaluate", params, shard, on_validation, with_outputs, state
        )
        return metrics.pop("loss"), metrics.pop("accuracy", 0.0), samples, metrics, outputs

    @property
    def _has_validation(self) -> bool:
        return self.validation is not None

    def _run(self, params: Vector, position: Position, count: int, key: int) -> Trained:
        client = current_client()
        # `on_round` or a server rule may change a variable that workers have copied.
        if self._parallel and client.version > 1.1 * self._compared_at:
            self._compared_at = client.version
            with seeded(0):
                self._note_state(self._trainer.snapshot().changed_since(self._snapshot))
        # The state stays encoded between steps, so it is copied alike with and without worker processes.
        job, state = (client.id, client.version, client.step), client.state.pop("encoded", b"")
        trained: Trained = self._workers.call(key, "train", job, state, params, position, count)
        self._note_state(trained.changed)
        if trained.work:
            client._work.add(trained.work)
        if trained.state:
            client.state["encoded"] = trained.state
        return trained


class GradientLearner(_TorchLearner):
    """The simulator takes the steps, so every policy works."""

    def gradient(self, shard: int, batch: int, params: Vector, key: int) -> tuple[Vector, float, int]:
        trained = self._run(params, Position(batch), 1, key)
        return trained.values, trained.loss, trained.samples

    def clipped_sum(self, indices: list[int], params: Vector, clip: float, key: int) -> Any:
        client = current_client()
        return self._workers.call(key, "clipped_sum", (client.id, client.version, client.step), params, indices, clip)


class LoopLearner(_TorchLearner):
    """The user's `fit` takes the steps."""

    def train(self, shard: int, version: int, params: Vector, steps: int, key: int) -> tuple[Vector, float, int]:
        client = current_client()
        trained = self._run(params, Position(*client.state.pop("position", [client.step])), steps, key)
        if not self._trainer.data.imitates_loaders:
            client._steps = trained.steps
            if trained.position != Position(client.step + steps) or trained.steps not in (None, steps):
                client.state["position"] = astuple(trained.position)
        return trained.values, trained.loss, trained.samples
