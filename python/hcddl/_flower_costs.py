"""What a call of a ClientApp costs on a simulated device."""

from __future__ import annotations

import json
import sys
from typing import Any

from flwr.app import Message

from . import _flower_wire as wire
from . import _hcddl
from ._flower_calls import Outcome
from ._flower_cluster import Cluster, Worker

# Weights, gradients and the optimiser's copy.
_MODEL_COPIES = 3
_REMEDY = "set the duration of one training call, as in `devices: {workers: {name: pi-4b, step_time: 30s}}`"


def _kind(message: Message) -> tuple[Any, ...]:
    """Calls of one kind differ only in their number of examples. Integer settings, such as epochs, set the work."""
    settings = [item for record in message.content.config_records.values() for item in record.items()]
    integers = [(key, value) for key, value in settings if isinstance(value, int) and not key.endswith("round")]
    return message.metadata.message_type, sum(map(len, wire.array_data(message))).bit_length(), *integers


class Costs:
    """Counts PyTorch's kernels in the first call of each kind, and scales them: counting slows a call down."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster, self._has_torch = cluster, "torch" in sys.modules
        self._counted: dict[tuple[Any, ...], tuple[list[Any], int | None]] = {}

    def needs_count(self, worker: Worker, message: Message) -> bool:
        """Whether this call has to be counted."""
        is_given = worker.has_step_time and wire.is_training(message)
        return self._has_torch and not is_given and _kind(message) not in self._counted

    def learn(self, message: Message, outcome: Outcome) -> None:
        """Keeps the count of a call, unless the client has failed or had no data."""
        if outcome.reply.has_content() and (examples := wire.examples(outcome.reply)) != 0:
            self._counted[_kind(message)] = json.loads(_hcddl.Federation.operations(outcome.kernels)), examples
        if outcome.uncounted and wire.is_training(message):
            self._cluster.warn(f"the cost of {', '.join(sorted(outcome.uncounted))} is unknown; {_REMEDY}")

    def of(self, worker: Worker, message: Message, reply: Message) -> dict[str, Any]:
        """The cost as the simulator's `Computation` states it."""
        operations, counted_examples = self._counted.get(_kind(message), ([], None))
        examples = wire.examples(reply) if reply.has_content() else 0
        trains = reply.has_content() and (wire.is_training(message) or wire.is_training(reply))
        is_counted = any(operation["kind"].startswith("product") for operation in operations)
        if trains and examples != 0 and not (is_counted or worker.has_step_time):
            self._cluster.warn(
                f"the cost of training is unknown, so it takes almost no virtual time (only PyTorch is counted); {_REMEDY}"
            )
        return {
            "trains": trains,
            "samples": examples or 0,
            "operations": operations,
            "repeats": examples / counted_examples if counted_examples and examples is not None else 1,
            "working_set": _MODEL_COPIES * sum(map(len, wire.array_data(message))),
        }
