"""`Run.predict` for the module of a `hcddl.torch.learner`."""

from __future__ import annotations

import json
import os
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any

import numpy as np
import torch
from torch import Tensor, nn
from torch.utils.data import DataLoader

from ._errors import HcddlError
from ._jobs import seeded
from ._torch_outputs import CallWatch, Meaning, batched, task_of_loss, tensor_of
from ._torch_replica import Replica, build, cast
from ._torch_weights import state_dict

_BATCH = 256


def _batches(data: Any, collate: Any, module: nn.Module) -> Iterable[Any]:
    if isinstance(data, (str, os.PathLike)) or hasattr(data, "columns"):
        raise HcddlError(
            "data: only your code knows how this module's inputs are read; pass a tensor, dataset or loader"
        )
    if isinstance(data, DataLoader):
        return data
    if not isinstance(data, (Tensor, np.ndarray)):
        return DataLoader(data, _BATCH, collate_fn=collate)
    inputs = torch.as_tensor(data)
    return torch.split(cast(inputs, next(module.parameters())) if inputs.is_floating_point() else inputs, _BATCH)


def _outputs(task: Any, module: nn.Module, batch: Any) -> Any:
    if task.outputs and not isinstance(batch, Tensor):
        return task.outputs(module, batch)[0]
    if isinstance(batch, Mapping):
        return tensor_of(module(**batch))
    return tensor_of(module(batch if isinstance(batch, Tensor) else batch[0]))


def _meaning(task: Any, outputs: Tensor, are_probabilities: bool, has_accuracy: bool) -> Meaning:
    # With a loss of the user's, an accuracy shows that the outputs are those of classes.
    by_shape = "binary" if outputs.numel() == len(outputs) else "multiclass"
    name = task.stated_task or task_of_loss(task.loss) or (by_shape if has_accuracy else "other")
    meaning = Meaning(by_shape if name == "multiclass" else name, are_probabilities)
    return meaning if len(meaning.rows(outputs)) == len(outputs) else Meaning()


def predict(weights: Mapping[str, Any], origin: Any, summary: Any, data: Any, run: Path) -> dict[str, Any]:
    """The columns of the result. `origin` is from `_hcddl.trained_by`."""
    (make, options, _), seed = origin, summary.seeds[1]
    threshold, has_accuracy = summary.metrics.get("decision_threshold"), summary.accuracy is not None
    replica = Replica(build(lambda: make._module(**json.loads(options)), seed))
    state = state_dict(weights, origin, seed, replica.module, run, is_registered=True)
    replica.overrides = {name: state[name] for name in replica.tensors if name in state}
    watch = CallWatch()
    with seeded(seed):
        replica.load(replica.first())
        with replica.active(training=False) as module, watch:
            batches = _batches(data, make._collate, module)
            parts = [batched(_outputs(make._task, module, batch)) for batch in batches]
    if not sum(map(len, parts)):
        raise HcddlError("data: there are no samples")
    outputs = torch.cat(parts).cpu()
    meaning = _meaning(make._task, outputs, watch.are_probabilities(parts[-1], make._task.loss), has_accuracy)
    found = meaning.rows(outputs)
    if not meaning.has_classes:
        name = "prediction" if meaning.task == "regression" else "output"
        return {name + f"_{index}" * (found.shape[1] > 1): column.numpy() for index, column in enumerate(found.T)}
    chances = found.double().softmax(dim=1).numpy()
    chosen = chances.argmax(axis=1) if threshold is None else (chances[:, 1] >= threshold).astype(np.int64)
    return {"prediction": chosen} | {f"probability_{index}": column for index, column in enumerate(chances.T)}
