"""Arrays of a user as what the simulator reads."""

from __future__ import annotations

import hashlib
from typing import Any

import numpy as np


class Arrays:
    """Samples and targets, checked and laid out."""

    def __init__(self, train: tuple[Any, Any], test: tuple[Any, Any]) -> None:
        (x, y), (x_test, y_test) = (_pair(train, "train"), _pair(test, "test"))
        if x.shape[1:] != x_test.shape[1:]:
            raise ValueError(f"training samples have the shape {x.shape[1:]}, test samples {x_test.shape[1:]}")
        if y.shape[1:] != y_test.shape[1:]:
            raise ValueError(f"training targets have the shape {y.shape[1:]}, test targets {y_test.shape[1:]}")
        if x.ndim > 4:
            raise ValueError(f"expected samples of at most (channels, height, width), found {x.shape[1:]}")
        self.image = (1,) * (4 - max(x.ndim, 2)) + tuple(int(n) for n in x.shape[1:] or (1,))
        self.train_features, self.test_features = _floats(x), _floats(x_test)
        if y.dtype.kind in "biu" and y.ndim == 2 and y.shape[1] == 1:
            # A column of classes, as tables have it.
            y, y_test = y[:, 0], y_test[:, 0]
        self.classes = y.dtype.kind in "biu" and y.ndim == 1
        if self.classes:
            if y_test.dtype.kind not in "biu" and not (np.isfinite(y_test).all() and (y_test == np.floor(y_test)).all()):
                raise ValueError("the training targets are class labels, but the test targets are not; use integers for both")
            low, high = min(y.min(), y_test.min()), max(y.max(), y_test.max())
            if low < 0 or high > 65534:
                raise ValueError(f"expected classes from 0 to 65534, found {low} to {high}")
            self.outputs = int(high) + 1
            self.train_targets, self.test_targets = y.astype(np.uint16), y_test.astype(np.uint16)
        else:
            self.outputs = int(np.prod(y.shape[1:], dtype=int))
            self.train_targets, self.test_targets = _floats(y), _floats(y_test)

    def digest(self) -> str:
        """A word that other arrays do not have."""
        hashed = hashlib.blake2b(repr((self.image, self.classes, self.outputs)).encode(), digest_size=8)
        for array in (self.train_features, self.train_targets, self.test_features, self.test_targets):
            hashed.update(str(array.size).encode())
            hashed.update(array.data)
        return hashed.hexdigest()


def _pair(pair: tuple[Any, Any], name: str) -> tuple[np.ndarray, np.ndarray]:
    x, y = (np.asarray(part) for part in pair)
    if len(x) != len(y) or len(x) == 0:
        raise ValueError(f"{name}: expected at least one sample and one target for each, found {len(x)} samples and {len(y)} targets")
    return x, y


def _floats(array: np.ndarray) -> np.ndarray:
    # A copy, so that nobody changes what a run has had.
    values = np.array(array, dtype=np.float32, order="C").reshape(-1)
    if not np.isfinite(values).all():
        raise ValueError("expected finite values, found NaN or infinity")
    return values


def of_dataset(dataset: Any) -> tuple[np.ndarray, np.ndarray]:
    """Samples and targets of a `torch.utils.data.Dataset`, or of anything with a length and pairs."""
    pairs = [dataset[i] for i in range(len(dataset))]
    return np.stack([np.asarray(x) for x, _ in pairs]), np.asarray([np.asarray(y) for _, y in pairs])
