"""Finds out whether a loss is the sum or the mean over its batch, by giving it every sample twice."""

from __future__ import annotations

import dataclasses
import statistics

from ._jobs import seeded
from ._torch_batches import Batches
from ._torch_trainer import Trainer

# A loss may draw noise, as that of a VAE does.
_DRAWS = 4
_TOLERANCE, _TOLERANCE_MAX = 0.03, 0.4

ASSUMED = (
    "the loss is reported as if it were a mean over its batch, because trials did not show whether it is a mean or "
    "a sum; pass `reduction='mean'` or `reduction='sum'`"
)


def is_summed(trainer: Trainer, batches: Batches) -> bool | None:
    """`None` if it is neither, or cannot be tried. Call it while the trainer evaluates."""
    source, indices = batches.places[0]
    # No batch is larger than those for which the user has memory.
    half = list(indices[: max(2, len(indices) // 2)])

    def loss(times: int, seed: int) -> float:
        with seeded(seed):
            value = trainer.forward(*dataclasses.replace(batches, places=[(source, half * times)]))[0]
        return float(value.detach() if hasattr(value, "detach") else value)

    try:
        ratios = [loss(2, 0) / loss(1, 0)]
        if abs(ratios[0] - round(ratios[0])) > 1e-4:
            ratios += [loss(2, seed) / loss(1, seed) for seed in range(1, _DRAWS)]
    except Exception:  # noqa: BLE001 (the user's code may need a full batch)
        return None
    ratio, tolerance = statistics.fmean(ratios), _TOLERANCE + max(ratios) - min(ratios)
    matches = [times for times in (1, 2) if abs(ratio - times) <= min(tolerance, _TOLERANCE_MAX)]
    return matches == [2] if matches else None
