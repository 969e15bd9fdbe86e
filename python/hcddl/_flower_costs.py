"""What a call of a ClientApp costs on a simulated device."""

from __future__ import annotations

import json
from typing import Any

from flwr.app import Message

from . import _flower_wire as wire
from . import _hcddl
from ._flower_calls import Outcome
from ._flower_cluster import Cluster, Worker
from ._work import Work

# Weights, gradients and the optimiser's copy.
_MODEL_COPIES = 3
_REMEDY = "set the duration of one training call, as in `devices: {workers: {name: pi-4b, step_time: 30s}}`"
UNCOUNTED = f"the cost of training is unknown, so it takes almost no virtual time (only PyTorch is counted); {_REMEDY}"


def computation(
    number: int, worker: Worker, message: Message, work: Work, trains: bool, samples: int
) -> dict[str, Any]:
    """A job, as the simulator's `Computation` states it."""
    counted = json.loads(_hcddl.counted(work, _MODEL_COPIES * sum(map(len, wire.array_data(message)))))
    job = {"id": number, "node": worker.node, "label": message.metadata.message_type}
    return job | {"trains": trains, "samples": samples, "work": counted}


def of_outcome(cluster: Cluster, number: int, worker: Worker, message: Message, outcome: Outcome) -> dict[str, Any]:
    """The job of a finished call. Warns where its cost is unknown."""
    reply, work, examples = outcome.reply, outcome.work, wire.examples(outcome.reply)
    trains = reply.has_content() and (wire.is_training(message) or wire.is_training(reply))
    if trains and examples != 0 and not worker.has_step_time:
        if work.unknown:
            cluster.warn(f"the cost of {', '.join(sorted(work.unknown))} is unknown; {_REMEDY}")
        if not any(kind.startswith(("product", "conv")) for kind, _ in work.calls):
            cluster.warn(UNCOUNTED)
    return computation(number, worker, message, work, trains, examples or 0)
