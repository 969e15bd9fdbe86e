"""Which global generators the user's script has seeded. Only PyTorch's remembers that itself."""

from __future__ import annotations

import contextlib
import functools
import random
import sys
from collections.abc import Iterator
from typing import Any

import numpy as np

_seeded: set[str] = set()


def _noting(library: str, module: Any) -> None:
    plain = module.seed

    @functools.wraps(plain)
    def seed(*arguments: Any, **options: Any) -> None:
        plain(*arguments, **options)
        is_given = next(iter((*arguments, *options.values())), None) is not None
        (_seeded.add if is_given else _seeded.discard)(library)

    # Under this name it can still be pickled.
    seed.__module__, seed.__qualname__ = module.__name__, "seed"
    module.seed = seed


@functools.cache
def watch() -> None:
    """Notes the calls of `random.seed` and `np.random.seed` from now on."""
    _noting("random", random)
    _noting("numpy", np.random)


@contextlib.contextmanager
def unnoted() -> Iterator[None]:
    """For code after which the generators are restored."""
    before = set(_seeded)
    try:
        yield
    finally:
        _seeded.clear()
        _seeded.update(before)


def of_torch() -> int | None:
    """The argument of `torch.manual_seed`. Without one, PyTorch takes a far larger number than people do."""
    torch: Any = sys.modules.get("torch")
    return torch.initial_seed() if hasattr(torch, "initial_seed") and torch.initial_seed() < 2**32 else None


def libraries() -> set[str]:
    return _seeded | (set() if of_torch() is None else {"torch"})
