"""What the outputs of a module mean, for the built-in metrics and for `Run.predict`."""

from __future__ import annotations

import functools
from collections.abc import Mapping
from typing import Any

import torch
from torch import Tensor, nn

_BINARY = {
    "BCEWithLogitsLoss": "logit",
    "binary_cross_entropy_with_logits": "logit",
    "BCELoss": "probability",
    "binary_cross_entropy": "probability",
}
_REGRESSION = ("MSELoss", "mse_loss", "L1Loss", "l1_loss", "SmoothL1Loss", "smooth_l1_loss", "HuberLoss", "huber_loss")
_CLASSES = ("NoneType", "CrossEntropyLoss", "cross_entropy", "NLLLoss", "nll_loss")


def _plain(loss: Any) -> Any:
    return _plain(loss.func) if isinstance(loss, functools.partial) else loss


def is_of_pytorch(loss: Any) -> bool:
    """Whether it is one of PyTorch's losses, which take outputs and targets instead of the model and a batch."""
    is_functional = getattr(_plain(loss), "__module__", None) == nn.functional.__name__
    return loss is None or is_functional or isinstance(_plain(loss), nn.modules.loss._Loss)


def tensor_of(outputs: Any) -> Any:
    """A model of `transformers` wraps its outputs."""
    return outputs["logits"] if isinstance(outputs, Mapping) and "logits" in outputs else outputs


def kind_of_loss(loss: Any) -> str:
    """`classes`, the `logit` or `probability` of one class, `numbers`, or nothing for a loss of the user's."""
    name = getattr(_plain(loss), "__name__", type(_plain(loss)).__name__) if is_of_pytorch(loss) else ""
    return "classes" if name in _CLASSES else "numbers" if name in _REGRESSION else _BINARY.get(name, "")


def kind_of(loss: Any, outputs: Any, targets: Any) -> str:
    """As `kind_of_loss`, with what a batch shows."""
    if not isinstance(outputs, Tensor) or not isinstance(targets, Tensor) or not targets.dim():
        return ""
    if not targets.is_floating_point() and outputs.shape[:1] + outputs.shape[2:] == targets.shape != outputs.shape:
        return "classes"
    if outputs.numel() != targets.numel() or (kind := kind_of_loss(loss)) == "classes":
        return ""
    if kind in _BINARY.values():
        # Several targets for a sample may be pixels or labels, which only the user can tell.
        return kind if targets.numel() == len(targets) else ""
    return kind or ("numbers" if targets.is_floating_point() and not ((targets == 0) | (targets == 1)).all() else "")


def rows(kind: str, outputs: Tensor) -> Tensor:
    """A row of logits for each prediction, or of numbers for each sample."""
    outputs = outputs.detach().float()
    if kind == "classes":
        return outputs.movedim(1, -1).reshape(-1, outputs.shape[1])
    if kind not in _BINARY.values():
        return outputs.reshape(len(outputs), -1)
    logits = (outputs if kind == "logit" else outputs.logit(1e-7)).reshape(-1)
    return torch.stack([torch.zeros_like(logits), logits], dim=1)


def predictions(kind: str, loss: Any, outputs: Tensor, targets: Tensor) -> tuple[Tensor, Tensor]:
    """The rows whose targets are not ignored, and those targets."""
    found = rows(kind, outputs)
    if kind == "numbers":
        return found, targets.reshape(found.shape)
    labels = targets.reshape(-1) if kind == "classes" else (targets.reshape(-1) >= 0.5).long()
    options = loss.keywords if isinstance(loss, functools.partial) else {}
    counts = labels != options.get("ignore_index", getattr(loss, "ignore_index", -100))
    counts &= (labels >= 0) & (labels.long() < found.shape[1])
    return found[counts], labels[counts]
