"""What the outputs of a module mean, for the built-in metrics and for `Run.predict`."""

from __future__ import annotations

import functools
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

import torch
from torch import Tensor, nn
from torch.overrides import TorchFunctionMode

TASKS = ("multiclass", "binary", "regression", "other")
_ON_PROBABILITIES = ("BCELoss", "binary_cross_entropy")
_BINARY = ("BCEWithLogitsLoss", "binary_cross_entropy_with_logits", *_ON_PROBABILITIES)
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


def batched(outputs: Tensor, dims: int = 1) -> Tensor:
    """`squeeze()` takes the batch dimension from a single sample."""
    return outputs if outputs.dim() >= dims else outputs[None]


def _name(loss: Any) -> str:
    return getattr(_plain(loss), "__name__", type(_plain(loss)).__name__) if is_of_pytorch(loss) else ""


def task_of_loss(loss: Any) -> str | None:
    """`None` for a loss of the user's."""
    names = {"multiclass": _CLASSES, "binary": _BINARY, "regression": _REGRESSION}
    return next((task for task in names if _name(loss) in names[task]), None)


class CallWatch(TorchFunctionMode):
    """Notes PyTorch's losses that the enclosed code calls, with their options, and its last probabilities."""

    def __init__(self) -> None:
        super().__init__()
        self.losses: list[tuple[Any, dict[str, Any]]] = []
        self._probabilities: Tensor | None = None

    def __torch_function__(self, func: Any, types: Any, args: Any = (), kwargs: Any = None) -> Any:
        result = func(*args, **(kwargs or {}))
        if getattr(func, "__name__", "") in ("sigmoid", "sigmoid_", "softmax"):
            self._probabilities = result
        elif is_of_pytorch(func) and "reduction" in (kwargs or {}):
            self.losses.append((func, kwargs))
        return result

    def are_probabilities(self, outputs: Tensor, loss: Any) -> bool:
        last = self._probabilities
        return _name(loss) in _ON_PROBABILITIES or (last is not None and bool(torch.isin(outputs, last).all()))


@dataclass(frozen=True)
class Meaning:
    """How outputs become predictions.

    Attributes:
        task: One of `TASKS`.
        ignored: The labels that the loss leaves out, such as that of padding.
        is_summed: Whether the loss is a batch's sum instead of its mean.
    """

    task: str = "other"
    are_probabilities: bool = False
    class_dim: int = 1
    ignored: frozenset[int] = frozenset({-100})
    is_summed: bool = False

    @property
    def has_classes(self) -> bool:
        return self.task in ("multiclass", "binary")

    def by_class(self, values: Tensor) -> Tensor:
        return batched(values, 2).movedim(self.class_dim, -1).flatten(0, -2)

    def rows(self, outputs: Tensor) -> Tensor:
        """A row of logits for each prediction, or of numbers for each sample."""
        outputs = batched(outputs.detach().float())
        if self.task == "multiclass":
            return self.by_class(outputs.clamp(min=1e-30).log() if self.are_probabilities else outputs)
        if self.task != "binary":
            return outputs.reshape(len(outputs), -1)
        logits = (outputs.logit(1e-7) if self.are_probabilities else outputs).reshape(-1)
        return torch.stack([torch.zeros_like(logits), logits], dim=1)

    def labels(self, outputs: Tensor, targets: Tensor) -> Tensor:
        """The class of each row. Targets may be one-hot or smoothed, and binary ones -1 and 1."""
        if self.task == "binary":
            values = targets.reshape(-1).float()
            return torch.where(values.abs() <= 1, values >= 0.5, values.ceil()).long()
        return (
            self.by_class(targets.float()).argmax(1) if targets.shape == outputs.shape else targets.reshape(-1).long()
        )

    def predictions(self, outputs: Tensor, targets: Tensor) -> tuple[Tensor, Tensor]:
        """The rows whose targets the loss does not ignore, and those targets."""
        found = self.rows(outputs)
        if not self.has_classes:
            return found.reshape(len(targets), -1), targets.reshape(len(targets), -1)
        labels = self.labels(outputs, targets)
        counts = ~torch.isin(labels, labels.new_tensor(sorted(self.ignored)))
        if len(foreign := labels[counts & ((labels < 0) | (labels >= found.shape[1]))]):
            raise ValueError(
                f"the label {int(foreign[0])} is not among the module's classes, 0 to {found.shape[1] - 1}; convert "
                'the labels in `outputs=`, to -100 if they are to be ignored, or pass `task="other"`'
            )
        return found[counts], labels[counts]
