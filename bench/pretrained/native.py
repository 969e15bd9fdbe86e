"""A model of hcddl-pretrained, computed by the parent process (crates/pretrained/tests/models/bridge.rs)."""

import json
import math
import tempfile
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np
import torch

IGNORE = -1


@dataclass(frozen=True)
class Case:
    """A model, how it is trained, and a batch: token ids padded with IGNORE, or images."""

    folder: str
    inputs: torch.Tensor
    targets: torch.Tensor
    classes: int = 0
    tuning: str = "lora"
    layers: tuple[str, ...] = ()
    bits: int | None = None


class Native:
    """The parent holds one model at a time."""

    def __init__(self, case: Case) -> None:
        self.case = case
        self.scratch = tempfile.TemporaryDirectory()
        self.weights = torch.zeros(0)
        self.weights, reply = self.call(
            "open", folder=case.folder, classes=case.classes, tuning=case.tuning, layers=case.layers, bits=case.bits
        )
        self.shapes: dict[str, list[int]] = dict(reply["parameters"])

    def call(self, name: str, inputs: torch.Tensor | None = None, **options: object) -> tuple[torch.Tensor, Any]:
        """The resulting vector and the reply, for the case's batch unless other inputs are given."""
        scratch = Path(self.scratch.name)
        inputs = self.case.inputs if inputs is None else inputs
        batch = {"pixels": inputs} if inputs.is_floating_point() else {"ids": inputs.int()}
        for file, values in {"weights": self.weights, "targets": self.case.targets.int(), **batch}.items():
            values.numpy().tofile(scratch / file)
        request = {"call": name, "scratch": str(scratch), "shape": inputs.shape, **options}
        print("request", json.dumps(request), flush=True)
        reply = json.loads(input())
        return torch.from_numpy(np.fromfile(scratch / "result", np.float32)), reply

    def named(self, vector: torch.Tensor) -> dict[str, torch.Tensor]:
        """Views of a flat vector."""
        parts = torch.split(vector, [math.prod(shape) for shape in self.shapes.values()])
        return {name: part.view(shape) for (name, shape), part in zip(self.shapes.items(), parts, strict=True)}
