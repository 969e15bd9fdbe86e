"""Finds the task of a module. Shapes leave several open, so the loss is asked which outputs it rewards."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from typing import Any

import torch
from torch import Tensor

from ._torch_outputs import CallWatch, Meaning, batched, task_of_loss

# Class weights with label smoothing, and losses of a whole batch such as Dice, make a few exceptions.
_AGREEMENT_MIN = 0.9


@dataclass
class Example:
    """A batch, and the loss if that is a function of outputs and targets."""

    outputs: Tensor
    targets: Tensor
    loss: Callable[..., Any] | None

    def possible(self, base: Meaning) -> Iterator[Meaning]:
        """The tasks that the shapes allow."""
        outputs, targets = self.outputs, self.targets.float()
        if outputs.numel() == targets.numel():
            yield replace(base, task="regression")
            yield replace(base, task="binary")
        for dim in (1, -1)[: max(0, outputs.dim() - 1)]:
            are_labels = outputs.numel() == targets.numel() * outputs.shape[dim] and not targets.frac().any()
            are_one_hot = outputs.shape == targets.shape and (targets.sum(dim) - 1).abs().max() < 1e-3
            if outputs.shape[dim] > 1 and (are_labels or are_one_hot):
                yield replace(base, task="multiclass", class_dim=dim)

    def _value(self, outputs: Tensor, targets: Tensor) -> Tensor:
        """NaN where the loss refuses them."""
        try:
            with torch.enable_grad():  # type: ignore[no-untyped-call, unused-ignore]
                return torch.as_tensor(self.loss(outputs, targets.clone()) if self.loss else math.nan).sum()
        except Exception:  # noqa: BLE001 (the user's code)
            return torch.tensor(math.nan)

    def _gradient(self, level: float, targets: Tensor) -> Tensor:
        outputs = torch.full_like(self.outputs, level, requires_grad=True)
        value = self._value(outputs, targets)
        found = torch.autograd.grad(value, outputs, allow_unused=True)[0] if value.requires_grad else None
        return torch.full_like(outputs, math.nan) if found is None else found

    def _by_class(self, meaning: Meaning, targets: Tensor) -> Tensor:
        return meaning.by_class(self._gradient(1 / self.outputs.shape[meaning.class_dim], targets))

    def is_summed(self) -> bool:
        once = self._value(self.outputs, self.targets)
        twice = self._value(torch.cat([batched(self.outputs)] * 2), torch.cat([self.targets] * 2))
        return bool((twice / once - 2).abs() < 0.01)

    def rewards(self, meaning: Meaning) -> bool:
        """Whether the loss pulls the outputs towards what this task counts as right."""
        if meaning.task == "regression":
            exact = self.targets.reshape(self.outputs.shape).to(self.outputs.dtype)
            # A classifier's loss does not rise on the far side of its labels.
            outwards = 0.1 * (exact.abs() + 1) * torch.where(exact >= 0.5, 1, -1)
            beside = (torch.where(exact > 0, (exact - outwards).maximum(exact / 2), exact - outwards), exact + outwards)
            return all(self._value(exact, self.targets) < self._value(one, self.targets) for one in beside)
        labels = meaning.labels(self.outputs, self.targets)
        if meaning.task == "binary":
            takes_logits = self._value(torch.full_like(self.outputs, -2), self.targets).isfinite()
            signs = self._gradient(0.4, self.targets).reshape(-1).sign()
            return bool((meaning.are_probabilities or takes_logits) and (signs == 1 - 2 * labels).all())
        gradient = self._by_class(meaning, self.targets)
        agrees = (gradient.argmin(1) == labels)[gradient.abs().sum(1) > 0]
        return bool(agrees.float().mean() >= _AGREEMENT_MIN)

    def masked(self, meaning: Meaning) -> set[int]:
        """Which of the usual marks of padding and missing labels give no gradient."""
        # An index out of range is fatal on a GPU.
        if meaning.task != "multiclass" or self.targets.shape == self.outputs.shape or not self.outputs.is_cpu:
            return set()
        marks = [-1, 255, self.outputs.shape[meaning.class_dim], *[0] * (self.outputs.dim() > 2)]
        found = set()
        for mark in marks:
            targets = self.targets.long().flatten().clone()
            targets[0] = mark
            gradient = self._by_class(meaning, targets.view_as(self.targets).to(self.targets.dtype))
            found |= {mark} if gradient.any() and not gradient[0].any() else set()
        return found

    def is_certain(self, meaning: Meaning, called: set[str | None]) -> bool:
        """`called` has the tasks of PyTorch's losses that the user's has called."""
        if meaning.task == "binary" and self.targets.numel() != len(self.targets):
            # They may be pixels or labels, which only the user can tell.
            return False
        if self.loss:
            return meaning.task == task if (task := task_of_loss(self.loss)) else self.rewards(meaning)
        if meaning.task == "multiclass" and self.targets.shape != self.outputs.shape:
            # The user has paired these scores with labels.
            return True
        if called:
            return called == {meaning.task}
        return meaning.task == "regression" and bool((self.targets.float().abs() - 0.5).abs().ne(0.5).any())


def find(example: Example, base: Meaning, stated: str | None, in_training: list[Any]) -> tuple[Meaning, list[str]]:
    """The meaning of the outputs, and a warning if there could be built-in metrics but the task is unclear.

    `in_training` has the `CallWatch.losses` of a step, which stand in for a loss that cannot be asked.
    """
    with CallWatch() as watch:
        is_summed = example.is_summed()
    calls = watch.losses if example.loss else in_training
    called = {task_of_loss(loss) for loss, _ in calls}
    ignored = {options["ignore_index"] for _, options in calls if "ignore_index" in options}
    base = replace(base, is_summed=is_summed, ignored=base.ignored | ignored)
    possible = [one for one in example.possible(base) if stated in (None, one.task)]
    shapes = f"outputs of the shape {list(example.outputs.shape)} and targets of {list(example.targets.shape)}"
    if stated not in (None, "other") and not possible:
        raise ValueError(f"`task`: {stated!r} does not fit {shapes}; a classifier with one output is 'binary'")
    certain = [one for one in possible if example.is_certain(one, called)]
    if chosen := certain or (possible if stated else []):
        return replace(chosen[0], ignored=base.ignored | example.masked(chosen[0])), []
    message = (
        f"there are no built-in metrics, because the loss does not show how {shapes} belong together; pass `task=` "
        "('multiclass', 'binary', 'regression' or 'other'), and convert labels in `outputs=` instead of the loss"
    )
    return base, [message] if possible else []
