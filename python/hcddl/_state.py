"""Encodes the state of clients and policies. Decoding builds only plain data, so a checkpoint cannot run code."""

from __future__ import annotations

import collections
import io
import pickle
import sys
import zlib
from typing import Any

import numpy as np
from numpy.typing import NDArray

from ._weights import Tensors, Weights

Vector = NDArray[np.float32]
State = dict[Any, Any]

_CONTAINERS = (collections.OrderedDict, collections.defaultdict, collections.Counter, collections.deque)
_BUILT_IN = (int, float, bool, str, list, tuple, dict, set)
_CLASSES = {(kind.__module__, kind.__name__): kind for kind in (*_CONTAINERS, *_BUILT_IN, Tensors, Weights)}


class _Pickler(pickle.Pickler):
    refusal = "a client's state cannot hold a {}"

    def persistent_id(self, value: Any) -> Any:
        if isinstance(value, (np.ndarray, np.generic)) and value.dtype.kind not in "OV":
            return "array" if isinstance(value, np.ndarray) else "scalar", value.dtype.str, value.shape, value.tobytes()
        torch = sys.modules.get("torch")
        if torch and isinstance(value, torch.Tensor):
            dense = torch.empty(value.shape, dtype=value.dtype).copy_(value.detach())
            data = dense.reshape(-1).view(torch.uint8).numpy().tobytes()
            return str(value.device), str(value.dtype).removeprefix("torch."), tuple(value.shape), data
        return None

    def reducer_override(self, value: Any) -> Any:
        if (value if isinstance(value, type) else type(value)) in _CLASSES.values():
            return NotImplemented
        raise TypeError(
            f"{self.refusal.format(type(value).__name__)}; store numbers, strings, bytes, arrays, tensors "
            "or containers of them, such as a `state_dict()`"
        )


class _Checker(_Pickler):
    refusal = "a {} cannot be written down"

    def persistent_id(self, value: Any) -> Any:
        is_array = isinstance(value, np.ndarray) and value.dtype.kind not in "OV"
        return "array" if is_array else super().persistent_id(value)


def check_types(state: State) -> None:
    """Raises what `to_bytes` would, without copying any array."""
    _Checker(io.BytesIO(), protocol=5).dump(state)


class _Unpickler(pickle.Unpickler):
    def persistent_load(self, stored: Any) -> Any:
        place, dtype, shape, data = stored
        if place in ("array", "scalar"):
            array = np.frombuffer(data, dtype).reshape(shape).copy()
            return array if place == "array" else array[()]
        import torch

        tensor = torch.empty(shape, dtype=getattr(torch, dtype))
        tensor.reshape(-1).view(torch.uint8).numpy()[:] = np.frombuffer(data, np.uint8)
        return tensor.to(place)

    def find_class(self, module: str, name: str) -> type:
        if (module, name) not in _CLASSES:
            raise pickle.UnpicklingError(f"a stored state refers to {module}.{name}, which is not plain data")
        return _CLASSES[module, name]


def to_bytes(state: State) -> bytes:
    if not state:
        return b""
    file = io.BytesIO()
    _Pickler(file, protocol=5).dump(state)
    return file.getvalue()


def from_bytes(data: bytes) -> State:
    return dict(_Unpickler(io.BytesIO(data)).load()) if data else {}


def to_floats(state: State) -> Vector | None:
    """Nodes store vectors of floats. Each holds three bytes as a whole number, so none is NaN."""
    if not (data := to_bytes(state)):
        return None
    triples = np.frombuffer(data + bytes(-len(data) % 3), np.uint8).reshape(-1, 3)
    return np.pad(triples, ((0, 0), (0, 1))).view("<u4").reshape(-1).astype(np.float32)


def from_floats(values: Vector | None) -> State:
    return {} if values is None else from_bytes(values.astype("<u4").view(np.uint8).reshape(-1, 4)[:, :3].tobytes())


def checksum(value: Any) -> int:
    buffers: list[pickle.PickleBuffer] = []
    try:
        body = pickle.dumps(value, protocol=5, buffer_callback=buffers.append)
    except Exception:  # noqa: BLE001 (a user's object may raise anything)
        return id(value)
    return zlib.crc32(body) + sum(zlib.crc32(buffer.raw()) for buffer in buffers)
