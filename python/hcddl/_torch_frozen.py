"""Frozen weights are neither sent nor saved, and all clients of a process share them. So they must never change."""

from __future__ import annotations

import functools
import zlib
from collections.abc import Iterable

import torch
from torch import Tensor

from ._torch_replica import Replica

_SAMPLED_VALUES = 64


def _checksum(values: Tensor, before: int = 0) -> int:
    return zlib.crc32(values.detach().cpu().contiguous().reshape(-1).view(torch.uint8).numpy().data, before)


def checksum_of(tensors: Iterable[Tensor]) -> int:
    """As `FrozenWeights.checksum`."""
    return functools.reduce(lambda before, values: _checksum(values, before), tensors, 0)


def _sample(values: Tensor) -> int:
    # An odd stride does not stay in one column.
    return _checksum(values.detach().reshape(-1)[:: values.numel() // _SAMPLED_VALUES | 1])


class FrozenWeights:
    """Notices changes without reading a large model after every step.

    Attributes:
        checksum: Of all frozen weights, by which a resumed run notices other ones.
    """

    def __init__(self, replica: Replica) -> None:
        self._parameters = {name: param for name, param in replica.parameters.items() if not param.requires_grad}
        self._versions = {name: param._version for name, param in self._parameters.items()}
        self._samples = {name: _sample(replica.initial(name)) for name in self._parameters}
        self._checksums: dict[str, tuple[int, int]] = {}
        self.checksum = 0
        for name in self._parameters:
            before, self.checksum = self.checksum, _checksum(replica.initial(name), self.checksum)
            self._checksums[name] = before, self.checksum

    def check(self, *, takes_own_steps: bool) -> None:
        """Call it while the replica is active. A loop of the user's may ask for gradients that it does not apply."""
        for name, param in self._parameters.items():
            if self._has_changed(name, param) or (param.requires_grad and not takes_own_steps):
                raise ValueError(
                    f"training changes the frozen parameter `{name}`, which is neither sent nor saved; build the "
                    "module with it trainable and freeze it inside `fit`, or register it as a buffer"
                )

    def _has_changed(self, name: str, param: Tensor) -> bool:
        if param._version == self._versions[name]:
            # Writes through `.data` leave the version as it is.
            return _sample(param) != self._samples[name]
        self._versions[name] = param._version
        before, after = self._checksums[name]
        return _checksum(param, before) != after
