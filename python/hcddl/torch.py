"""Federated and distributed training of PyTorch modules.

`learner` takes your module, loss and datasets as they are. `model` trains a module on the scenario's `dataset`.
"""

from __future__ import annotations

import functools
import inspect
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any

import torch

from ._data import of_dataset
from ._extend import _row, _snake, add
from ._learner import Client, current_client
from ._torch_learner import GradientLearner, LoopLearner
from ._torch_model import TorchModel, loss_name
from ._torch_outputs import TASKS
from ._torch_step import check_flops
from ._torch_trainer import Task


def learner(
    module: torch.nn.Module | Callable[..., torch.nn.Module],
    data: Any = None,
    *,
    sites: Callable[[Path], Sequence[Any]] | None = None,
    test: Any = None,
    validation: Any = None,
    loss: Callable[..., Any] | None = None,
    reduction: str | None = None,
    task: str | None = None,
    outputs: Callable[..., tuple[Any, Any]] | None = None,
    metrics: Callable[..., Mapping[str, Any]] | None = None,
    evaluate: Callable[..., Mapping[str, Any]] | None = None,
    fit: Callable[..., Any] | None = None,
    collate_fn: Callable[[list[Any]], Any] | None = None,
    labels: Any = None,
    payloads: Mapping[str, Any] | None = None,
    buffers: Sequence[str] = (),
    device: str | torch.device | None = None,
    autocast: torch.dtype | None = None,
    flops: float | str | None = None,
    threads: int = 1,
    name: str = "torch",
) -> Any:
    """Registers a module with its data, and returns the `learner` argument of `hcddl.simulate`.

    Only parameters with `requires_grad` and buffers that training changes are sent.

    Args:
        module: A module, whose weights stay unchanged, or a class or function that makes one from the run's seed.
            Its arguments are options in scenarios.
        data: One dataset for the scenario's `partition`, a list with one per client, or a function of the client id.
            A `DataLoader` may stand for any dataset; it then makes the batches.
        sites: Instead of `data`: a function from a subfolder of the scenario's `sites` to that site's datasets,
            `(training, test)` or `(training, test, validation)`.
        test: Test data, in any of these forms. Default: `partition.test_share`, or else the training data.
        validation: One validation dataset, for `val_loss`, `val_accuracy` and `hcddl.tune`.
        loss: `loss(outputs, targets)`, such as `F.cross_entropy` (the default), or `loss(model, batch)`.
        reduction: Whether the loss is the "mean" or the "sum" over a batch. Either is reported per sample, and trains as it
            is. Default: what trials show.
        task: What the built-in metrics take the outputs for: "multiclass", "binary" (one logit or probability),
            "regression", or "other" for no such metrics. Default: what the loss rewards, if that is certain.
        outputs: `outputs(model, batch)` returns the outputs and the targets, for the loss, the built-in metrics and
            `predict`. Default: batches are (inputs, targets).
        metrics: `metrics(model, batch)` returns means by name, which are averaged over the test data.
        evaluate: `evaluate(model, loader)` returns `loss` and other metrics of the whole test data.
        fit: `fit(model, loader)` trains for one job. It may return the loss, or numbers by name for `run.metrics` and
            a server rule. It replaces `training.optimizer` and `training.schedule`.
        collate_fn: Makes a batch of a list of samples, as in a `DataLoader`.
        labels: The classes that a non-IID partition uses, or their key in a sample. Default: the targets of pairs.
        payloads: Initial values of extra tensors, which travel with every model and update and which servers average.
            Clients read and write them in `client().payloads`.
        buffers: Names of buffers to send although the first step does not change them.
        device: Where the module and batches are moved. Off the CPU, clients run one at a time. GPUs are untested.
        autocast: The dtype of `torch.autocast` around `loss` and evaluation. Gradients are not scaled.
        flops: Operations of one sample's forward pass, or "measure" to time a step once and store the result in
            `hcddl-costs.json` (or `$HCDDL_COSTS`). Default: counted.
        threads: Number of PyTorch threads per step. It can change the last bits of the results.
        name: The name used in scenarios: `learner: NAME`.
    """
    check_flops(flops)
    functions = {"module": module, "loss": loss, "metrics": metrics, "evaluate": evaluate, "fit": fit}
    if (data is None) == (sites is None) or (sites and (test is not None or validation is not None)):
        raise TypeError("pass either `data`, with `test` and `validation`, or `sites`")
    for key, function in {**functions, "sites": sites, "outputs": outputs}.items():
        if function is not None and not callable(function):
            raise TypeError(f"`{key}`: expected something callable, found {function!r}")
    if task is not None and task not in TASKS:
        raise ValueError(f"`task`: expected one of {', '.join(map(repr, TASKS))}, found {task!r}")
    if reduction not in (None, "mean", "sum"):
        raise ValueError(f"`reduction`: expected 'mean' or 'sum', found {reduction!r}")
    if reduction and reduction != (own := getattr(loss, "reduction", reduction) if loss else "mean").removeprefix("batch"):
        raise ValueError(f"`reduction` is {reduction!r}, but the loss takes the {own}; it describes the loss, so change that")
    if metrics and evaluate:
        raise TypeError("`evaluate` replaces `metrics`; pass one of them")
    if autocast is not None and not isinstance(autocast, torch.dtype):
        raise TypeError(f"`autocast`: expected a dtype such as torch.bfloat16, found {autocast!r}")
    if autocast and fit:
        raise TypeError("`autocast` cannot enclose optimiser steps; use `torch.autocast` inside `fit`")
    if isinstance(loss, torch.nn.Module) and any(param.requires_grad for param in loss.parameters()):
        raise ValueError("`loss` has trainable parameters; make them part of the module, or freeze them")
    make = (lambda: module) if isinstance(module, torch.nn.Module) else module
    tensors = {key: torch.as_tensor(value).detach().clone() for key, value in (payloads or {}).items()}
    # Stored fingerprints follow the alphabetical order of the variables that `build` uses.
    task_code = Task(loss, metrics, evaluate, fit, tensors, buffers, autocast, device, threads, outputs, task, reduction)
    kind, collate = LoopLearner if fit else GradientLearner, collate_fn or torch.utils.data.default_collate

    def build(**options: Any) -> Any:
        made = functools.partial(make, **options)
        return kind(name, made, task_code, data, test, labels, collate, flops, validation, sites)

    vars(build).update(_reads_data=True, _reads_sites=bool(sites), _module=make, _task=task_code, _collate=collate)
    add("learners", name, build, build, "a PyTorch module with its own data", _row(make, False)[2])
    return build


def client() -> Client:
    """The client that a learner's `loss`, `fit` or module is running for.

    Returns:
        An object with the client's `id` (`None` during evaluation), the model `version` that its job started from,
        its checkpointed `state`, its `payloads`, and the scenario's learning rate `lr`.
    """
    return current_client()


def model(
    make: Callable[..., torch.nn.Module] | None = None,
    /,
    *,
    name: str | None = None,
    loss: Any = "cross_entropy",
    flops: float | str | None = None,
    threads: int = 1,
    buffers: Sequence[str] = (),
) -> Any:
    """Registers a module's class, or a function that makes one; its arguments are options in scenarios.

    Args:
        make: The class or function.
        name: The name used in scenarios. Default: its own name in snake case.
        loss: A loss of `torch.nn`, or its name in a scenario: `cross_entropy`, `nll`, `binary_cross_entropy`, `mean_squared`.
        flops: As for `learner`.
        threads: Number of PyTorch threads per step. It can change the last bits of the results.
        buffers: As for `learner`. Integer buffers are sent only if they are named here.
    """
    if make is None:
        return functools.partial(model, name=name, loss=loss, flops=flops, threads=threads, buffers=buffers)
    name = name or _snake(make.__name__)
    loss_name(loss)
    check_flops(flops)

    def build(**options: Any) -> TorchModel:
        return TorchModel(functools.partial(make, **options), loss, flops, threads, buffers)

    vars(build).update(_module=make)
    summary = (inspect.getdoc(make) or "a module of PyTorch").split("\n")[0]
    add("models", name, make, build, summary, list(inspect.signature(make).parameters))
    return make


def arrays(train: torch.utils.data.Dataset, test: torch.utils.data.Dataset) -> tuple[Any, Any]:
    """Converts PyTorch training and test datasets to the `dataset` argument of `hcddl.simulate`."""
    return of_dataset(train), of_dataset(test)
