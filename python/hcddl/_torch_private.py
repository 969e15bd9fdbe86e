"""The per-sample gradients of DP-SGD."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from typing import Any

import torch
from torch import Tensor, nn

from ._torch_replica import Replica

# The gradients that are in memory at once have at most so many values, unless one alone has more.
_VALUES_MAX = 1 << 24

Rows = Iterator[tuple[Tensor, Tensor]]
"""Gradients as the rows of matrices, with their losses."""


def check_module(replica: Replica, has_payloads: bool) -> None:
    """Refuses what per-sample clipping cannot protect."""
    mixes_samples = any(
        isinstance(part, nn.modules.batchnorm._BatchNorm) and part.training for part in replica.module.modules()
    )
    if mixes_samples or replica.changing or has_payloads:
        raise ValueError(
            "`training.privacy`: batch normalisation, changing buffers and payloads break per-sample privacy; "
            "use GroupNorm or LayerNorm, and no payloads"
        )


def vectorised(replica: Replica, loss: Callable[..., Tensor], batches: list[Any]) -> Rows:
    """Through `torch.func`, for batches of one (input, target) pair. Raises `RuntimeError` where that cannot follow."""

    def of_one(weights: dict[str, Tensor], inputs: Tensor, targets: Tensor) -> Tensor:
        return loss(torch.func.functional_call(replica.module, weights, (inputs,)), targets)

    of_many = torch.func.vmap(torch.func.grad_and_value(of_one), in_dims=(None, 0, 0), randomness="different")
    weights = {name: replica.parameters[name].detach() for name in replica.names}
    size = max(1, _VALUES_MAX // replica.size)
    for start in range(0, len(batches), size):
        inputs, targets = zip(*batches[start : start + size], strict=True)
        gradients, losses = of_many(weights, torch.stack(inputs), torch.stack(targets))
        yield torch.cat([gradients[name].reshape(len(losses), -1).float() for name in replica.names], dim=1), losses


def one_by_one(replica: Replica, backward: Callable[[Any], float], batches: Iterable[Any]) -> Rows:
    """A backward pass for each sample, which works for any module and loss."""
    for batch in batches:
        for parameter in replica.parameter_values():
            parameter.grad = None
        loss = backward(batch)
        yield torch.cat([part.reshape(1, -1).float() for part in replica.gradients()], dim=1), torch.tensor([loss])


def clipped_sum(rows: Rows, size: int, clip: float) -> tuple[Tensor, float]:
    """The sum of the clipped gradients, and that of the losses."""
    total, loss = torch.zeros(size, dtype=torch.float32), 0.0
    for gradients, losses in rows:
        total += ((clip / gradients.norm(dim=1)).clamp(max=1) @ gradients).detach().cpu()
        loss += float(losses.detach().sum())
    return total, loss
