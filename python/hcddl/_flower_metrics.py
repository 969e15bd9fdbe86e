"""Finds the loss and the accuracy among an app's metrics."""

from __future__ import annotations

import numbers
import re
from collections.abc import Callable, Mapping
from typing import Any

_WORDS = {"loss": ("loss",), "accuracy": ("accuracy", "acc")}
# These say on which data a metric was measured. Any other qualifier, such as `top5_`, makes it another metric.
_EVALUATION = ("", "eval_", "evaluate_", "test_", "val_", "validation_", "centralized_", "federated_", "global_")
_TRAINING = ("train_", "training_", "")


def scalars(metrics: Mapping[str, Any]) -> dict[str, float]:
    """The metrics that are single numbers."""
    plain = {name: value.item() if getattr(value, "ndim", None) == 0 else value for name, value in metrics.items()}
    return {name: float(value) for name, value in plain.items() if isinstance(value, numbers.Real)}


def _standard(values: Mapping[str, float], role: str, prefixes: tuple[str, ...]) -> float | None:
    spelled = {re.sub(r"[-/ .]", "_", name.lower()): value for name, value in values.items()}
    names = (prefix + word for prefix in prefixes for word in _WORDS[role])
    return next((spelled[name] for name in names if name in spelled), None)


def training_loss(metrics: Mapping[str, Any]) -> float | None:
    """The loss in a training reply."""
    return _standard(scalars(metrics), "loss", _TRAINING)


class Scores:
    """Reads `loss` and `accuracy` under their usual names, or under those that the user has chosen."""

    def __init__(self, names: Mapping[str, str] | None, warn: Callable[[str], None]) -> None:
        self._names, self._warn = dict(names or {}), warn
        if unknown := sorted(self._names.keys() - _WORDS.keys()):
            raise ValueError(f"`metric_names` has the keys {unknown}; only `loss` and `accuracy` are allowed")

    def of(self, metrics: Mapping[str, Any]) -> dict[str, float]:
        """Those of the two that an evaluation has."""
        values = scalars(metrics)
        return {role: value for role in _WORDS if values and (value := self._find(values, role)) is not None}

    def _find(self, values: Mapping[str, float], role: str) -> float | None:
        if name := self._names.get(role):
            if name not in values:
                self._warn(f"`metric_names` names `{name}`, but an evaluation has only {sorted(values)}")
            return values.get(name)
        value = _standard(values, role, _EVALUATION)
        similar = sorted(name for name in values if _WORDS[role][-1] in name.lower())
        if value is not None or not similar:
            return value
        # Every loss is some kind of loss, so an only one is unambiguous.
        if role == "loss" and len(similar) == 1:
            return values[similar[0]]
        self._warn(f'none of {similar} is taken as the {role}; choose one with `metric_names={{"{role}": NAME}}`')
        return None
