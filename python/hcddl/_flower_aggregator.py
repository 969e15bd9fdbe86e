"""A Flower strategy as the aggregator of one of hcddl's policies, which decides who trains and when."""

from __future__ import annotations

import threading
from types import SimpleNamespace
from typing import Any
from unittest.mock import patch

import numpy as np
from flwr.app import ArrayRecord, ConfigRecord, Message, MetricRecord, RecordDict

from . import _flower_wire as wire
from ._errors import HcddlError
from ._flower_clients import instruction, metrics_of, round_config
from ._flower_learner import FlowerClients, digest, flat
from ._flower_run import one_at_a_time
from ._flower_version import identity
from ._jobs import seed_of

_ALTERNATIVE = "or use `fedavg` on a flat topology without other training or tier settings"


class StrategyClients(FlowerClients):
    """Clients that a strategy configures. Calling it aggregates their updates."""

    by_samples = True

    def __init__(self, strategy: Any, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self._strategy, self._round, self._lock = strategy, 0, threading.Lock()
        # An aggregator sees only values, so these identify the senders and their metrics.
        self._senders: dict[str, list[tuple[int, dict[str, Any]]]] = {}

    def begin(self, shards: int, seed: int) -> None:
        super().begin(shards, seed)
        # The server averages running statistics itself, so the strategy sees them unchanged.
        sizes = [array.size for array in self._clients.initial.values()]
        self._is_statistic = np.repeat([any(tensor[2:]) for tensor in self.tensors], sizes)
        with self._clients.runner.alone(seed_of(seed, "strategy")):
            self._templates = self._configure(1, self.first(seed))

    def __call__(self, updates: np.ndarray, weights: np.ndarray, model: np.ndarray) -> np.ndarray:
        self._round += 1
        updates[:, self._is_statistic] = 0
        if not weights.any():
            # Flower would divide by zero. As under `fedavg`, a round without examples changes nothing.
            return np.zeros_like(model)
        with self._clients.runner.alone(seed_of(self._seed, "strategy", self._round)):
            if self._round > 1 and self._configure(self._round, model) != self._templates:
                raise HcddlError(
                    f"the strategy changes its instructions in round {self._round}, but in this scenario clients do "
                    f"not wait for it; pass a function as `config`, {_ALTERNATIVE}"
                )
            pairs = enumerate(zip(updates, weights, strict=True), start=1)
            replies = [self._reply(position, model, *pair) for position, pair in pairs]
            merged, _ = self._strategy.aggregate_train(self._round, replies)
        if merged is None:
            raise RuntimeError(f"the strategy made no model of round {self._round}")
        change: np.ndarray = flat(merged[name].numpy() for name in self._clients.initial) - model
        return change

    def _configure(self, number: int, model: np.ndarray) -> dict[int, RecordDict]:
        """What the strategy sends to each node, without the model and the round."""
        nodes, arrays = [context.node_id for context in self._clients.contexts], self._record(model)
        grid = SimpleNamespace(get_node_ids=nodes.copy)
        too_few = HcddlError(f"the strategy waits for more than the {len(nodes)} clients; lower its minimum of nodes")
        with one_at_a_time, identity(1), patch("flwr.serverapp.strategy.strategy_utils.sleep", side_effect=too_few):
            messages = list(self._strategy.configure_train(number, arrays, ConfigRecord(), grid))
        if len(messages) != len(nodes):
            raise HcddlError(
                f"the strategy samples {len(messages)} of {len(nodes)} clients, but in this scenario the policy selects "
                f"them; set `fraction_train=1.0` and sample with the policy's options, {_ALTERNATIVE}"
            )
        templates = {message.metadata.dst_node_id: wire.copy_records(message.content) for message in messages}
        for template in templates.values():
            for sent in template.array_records.values():
                if sent == arrays:
                    sent.clear()
            for config in template.config_records.values():
                config.pop("server-round", None)
        return templates

    def _instruction(self, shard: int, number: int, arrays: ArrayRecord) -> RecordDict:
        content = wire.copy_records(self._templates[shard + 1])
        for sent in content.array_records.values():
            sent.update({} if sent else arrays)
        for config in content.config_records.values():
            config.update({**round_config(self._config, number), **config})
        return content

    def _replied(self, reply: Message, before: np.ndarray, after: np.ndarray) -> None:
        with self._lock:
            senders = self._senders.setdefault(digest(np.where(self._is_statistic, np.float32(0), after - before)), [])
            senders.append((reply.metadata.src_node_id, metrics_of(reply)))
            senders.sort(key=lambda sender: sender[0])

    def _reply(self, position: int, model: np.ndarray, update: np.ndarray, weight: float) -> Message:
        # Compression and local servers change an update; then only its weight is known.
        with self._lock:
            (node, metrics), *others = self._senders.pop(name := digest(update), [(position, {})])
            self._senders.update({name: others} if others else {})
        # A policy's staleness discount makes a count fractional.
        metrics[self._clients.weight_key] = int(weight) if weight == int(weight) else float(weight)
        content = RecordDict({"arrays": self._record(model + update), "metrics": MetricRecord(metrics)})
        return Message(content, reply_to=instruction("train", node, RecordDict()))
