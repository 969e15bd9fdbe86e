"""The argument of `Policy.client`."""

from __future__ import annotations

import functools
import numbers
from dataclasses import dataclass, field
from typing import Any

import numpy as np

from ._weights import Weights, as_weights


@dataclass(eq=False)
class ClientJob:
    """One job of one worker, as `Policy.client` receives it. Its time grows with the work that is done in it.

    Attributes:
        child: The worker's ID, as its server knows it.
        model: The server's `Weights`.
        version: Their version.
        extra: The values of the server's `Job`.
        steps: The number of steps that the policy or the scenario asks for. `collect` can make it smaller.
        dataset_size: The worker's number of training samples.
        lr: The mean learning rate of the job's steps under `training.schedule`. After `train` it includes momentum.
        state: A dictionary that the worker keeps from job to job. It is empty at first, and after the worker restarts.
        personal: Set it to the `Weights` with which this client is scored, if those are not the server's.
    """

    child: int
    model: Weights
    version: int
    extra: dict[str, Any]
    steps: int
    dataset_size: int
    lr: float
    state: dict[str, Any]
    personal: Weights | None
    _seed: int = field(repr=False)
    _trainer: Any = field(repr=False)

    @functools.cached_property
    def rng(self) -> np.random.Generator:
        """Random numbers that depend only on the run's seed, the worker and the job."""
        return np.random.default_rng(self._seed)

    def train(
        self,
        start: Weights | None = None,
        *,
        steps: int | None = None,
        prox: float = 0.0,
        centre: Weights | None = None,
        shift: Weights | float = 0.0,
        lr_scale: float = 1.0,
    ) -> Weights:
        """Trains with the scenario's optimiser on the worker's next batches, and returns the new model.

        It begins at `start`, adds `prox / 2 * |x - centre|^2` to the loss and `shift` to every gradient, and multiplies
        the learning rate by `lr_scale`. `start` and `centre` default to `job.model`.
        """
        if not (prox >= 0 and lr_scale >= 0 and (steps is None or steps >= 1)):
            raise ValueError(
                f"`train` needs steps >= 1, prox >= 0 and lr_scale >= 0, found {steps=}, {prox=}, {lr_scale=}"
            )
        added: Any = (0 * self.model + shift if shift else None) if isinstance(shift, numbers.Real) else shift
        given = {"`start`": start, "`centre`": centre, "`shift`": added}
        vectors = [None if value is None else as_weights(value, self.model, name) for name, value in given.items()]
        result: tuple[Weights, float] = self._trainer.train(vectors, steps, prox, lr_scale)
        trained, self.lr = result
        return trained

    def gradient(self, model: Weights, batch: int | None = None) -> Weights:
        """The gradient at a model: of the job's batch with this number from 0, or else of all training samples.

        `training.clip_norm` applies to it. Weight decay and momentum belong to the optimiser, which only `train` uses.
        """
        gradient: Weights = self._trainer.gradient(as_weights(model, self.model, "`model`"), batch)
        return gradient

    def loss(self, model: Weights) -> float:
        """The mean loss of a model on the worker's training samples."""
        return float(self._trainer.loss(as_weights(model, self.model, "`model`")))
