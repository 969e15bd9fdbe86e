"""A model as one value, for the arithmetic of rules and clients."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any

import numpy as np
from numpy.typing import NDArray

Vector = NDArray[np.float32]

# For each tensor: whether it is a running statistic, its start and end among its kind, and its shape.
Layout = dict[str, tuple[bool, int, int, list[int]]]


def _operator(function: np.ufunc, *, is_reflected: bool = False) -> Callable[[Any, Any], Weights]:
    def apply(self: Any, other: Any) -> Weights:
        own = self if type(self) is Weights else self._weights()
        left, right = own.vector, _operand(other, own)
        return Weights(function(right, left) if is_reflected else function(left, right), own._layout)

    return apply


class _Arithmetic:
    __slots__ = ()

    __add__ = _operator(np.add)
    __radd__ = _operator(np.add, is_reflected=True)
    __sub__ = _operator(np.subtract)
    __rsub__ = _operator(np.subtract, is_reflected=True)
    __mul__ = _operator(np.multiply)
    __rmul__ = _operator(np.multiply, is_reflected=True)
    __truediv__ = _operator(np.divide)
    __rtruediv__ = _operator(np.divide, is_reflected=True)
    __pow__ = _operator(np.power)
    __lt__ = _operator(np.less)
    __le__ = _operator(np.less_equal)
    __gt__ = _operator(np.greater)
    __ge__ = _operator(np.greater_equal)

    def _weights(self) -> Weights:
        raise NotImplementedError

    def __neg__(self) -> Weights:
        return self * -1

    def __abs__(self) -> Weights:
        own = self._weights()
        return Weights(np.abs(own.vector), own._layout)

    def __matmul__(self, other: Any) -> float:
        # BLAS would sum in an order that depends on the machine.
        own = self._weights()
        return float(np.multiply(own.vector, _operand(other, own), dtype=np.float64).sum())

    def __array__(self, dtype: Any = None, copy: bool | None = None) -> Any:
        return (np.array if copy else np.asarray)(self._weights().vector, dtype)

    def __array_ufunc__(self, function: np.ufunc, method: str, *inputs: Any, **options: Any) -> Any:
        own = self._weights()
        if "out" in options:
            options["out"] = tuple(one.vector if isinstance(one, Weights) else one for one in options["out"])
        result = getattr(function, method)(*(_operand(one, own) for one in inputs), **options)
        return Weights(result, own._layout) if np.shape(result) == own.vector.shape else result


class Weights(_Arithmetic, Mapping[str, Vector]):
    """A model, or any vector of its shape, in 32-bit floats. Rules and clients receive them, and compute new ones.

    Weights add, subtract, multiply and divide with each other and with numbers, and NumPy's elementwise functions
    accept them. `a @ b` is the dot product, and `weights["linear1.weight"]` is one tensor. Running statistics, such as
    those of batch normalisation, take no part in this: a computed model gets the mean of the clients' latest ones.

    Attributes:
        vector: All trainable values as one NumPy array.
    """

    __slots__ = ("_layout", "_statistics", "vector")

    def __init__(self, vector: Any, layout: Layout, statistics: Vector | None = None) -> None:
        self.vector: Vector = np.asarray(vector, np.float32)
        self._layout, self._statistics = layout, statistics

    def _weights(self) -> Weights:
        return self

    def __getitem__(self, name: str) -> Vector:
        if name not in self._layout:
            raise KeyError(f"the model has no tensor {name!r}; it has {list(self)}")
        is_statistic, start, end, shape = self._layout[name]
        values = self._statistics if is_statistic else self.vector
        if values is None:
            raise KeyError(f"{name!r} is a running statistic, which a computed model does not have")
        return values[start:end].reshape(shape)

    def __setitem__(self, name: str, tensor: Any) -> None:
        if not self[name].flags.writeable:
            raise ValueError("these weights are read-only; change a `copy()` of them")
        self[name][...] = tensor

    def __iter__(self) -> Iterator[str]:
        return (name for name, place in self._layout.items() if not place[0])

    def __len__(self) -> int:
        return sum(1 for _ in self)

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, Weights):
            raise TypeError("weights compare as a whole with other weights; compare their `vector` with numbers")
        return bool(np.array_equal(self.vector, other.vector))

    def __repr__(self) -> str:
        return f"Weights({self.vector.size} values, norm {self.norm():.4g})"

    def copy(self) -> Weights:
        """A copy whose tensors can be assigned."""
        return Weights(self.vector.copy(), self._layout)

    def norm(self) -> float:
        """The Euclidean norm."""
        return math.sqrt(self @ self)

    def cosine(self, other: Weights) -> float:
        """The cosine of the angle between the two; 1 if either is zero."""
        lengths = self.norm() * other.norm()
        return self @ other / lengths if lengths else 1.0


class Tensors(_Arithmetic, dict[str, Vector]):
    """The dictionary that a server rule gets, with the arithmetic of `Weights`."""

    like: Weights

    def _weights(self) -> Weights:
        return as_weights({name: self[name] for name in self.like}, self.like, "the model")


def _operand(other: Any, like: Weights) -> Any:
    if type(other) is Weights:
        return other.vector
    # A Python float keeps the result in 32 bits under every version of NumPy.
    if isinstance(other, (float, int, np.generic)) or getattr(other, "ndim", None) == 0:
        return float(other)
    return as_weights(other, like, "an operand").vector


def as_weights(value: Any, like: Weights, what: str) -> Weights:
    """Accepts weights, a flat array, or tensors by name. Tensors that are left out are those of `like`."""
    if isinstance(value, _Arithmetic):
        return value._weights()
    if isinstance(value, np.ndarray) and value.shape == like.vector.shape:
        return Weights(np.ascontiguousarray(value), like._layout)
    if not isinstance(value, Mapping):
        found = f"an array of the shape {value.shape}" if isinstance(value, np.ndarray) else type(value).__name__
        raise TypeError(f"{what} must be weights, tensors by name or {like.vector.size} values, found {found}")
    result = like.copy()
    for name, tensor in value.items():
        if np.shape(tensor) != result[name].shape:
            raise ValueError(f"{what} has {name!r} with the shape {np.shape(tensor)}, not {result[name].shape}")
        result[name] = tensor
    return result


def average(items: Iterable[Weights], weights: Iterable[float] | None = None) -> Weights:
    """The mean of `Weights`. With `weights`, it is the weighted mean, and they are divided by their sum.

    The mean of models that all have running statistics has the mean of those too.
    """
    given = [item._weights() for item in items]
    shares = [1.0] * len(given) if weights is None else [float(weight) for weight in weights]
    if len(shares) != len(given) or not (total := math.fsum(shares)):
        raise ValueError(f"cannot average {len(given)} items with the weights {shares}")

    def mean(vectors: list[Any]) -> Any:
        result = shares[0] / total * vectors[0]
        for share, vector in zip(shares[1:], vectors[1:], strict=True):
            result += share / total * vector
        return result

    statistics = [item._statistics for item in given]
    has_statistics = all(own is not None for own in statistics)
    return Weights(
        mean([item.vector for item in given]), given[0]._layout, mean(statistics) if has_statistics else None
    )


def sent_array(value: Any) -> Any:
    """A NumPy scalar as a number, and an array as its floats, shape and type."""
    if not isinstance(value, (np.ndarray, np.generic)) or value.dtype.kind not in "biuf":
        raise TypeError(
            f"a {type(value).__name__} can be neither sent nor kept at a client; use numbers, strings, weights, NumPy "
            "arrays, or lists, tuples and dictionaries of them"
        )
    if not value.ndim:
        return value.item()
    floats = np.ascontiguousarray(value, np.float32)
    if value.dtype.kind != "f" and not np.array_equal(floats, value):
        raise ValueError("arrays travel as 32-bit floats, which cannot hold these integers; use a list")
    return floats.reshape(-1), value.shape, value.dtype.name


def received_array(values: Vector, shape: list[int], dtype: str) -> Any:
    # Another machine has named the type.
    return values.reshape(shape).astype(dtype if np.dtype(dtype).kind in "biu" else np.float32, copy=False)
