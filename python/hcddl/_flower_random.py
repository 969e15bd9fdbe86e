"""The global generators of `random`, NumPy and PyTorch, which Flower apps seed and draw from."""

from __future__ import annotations

import contextlib
import functools
import hashlib
import random
import sys
from collections.abc import Iterator
from typing import Any
from unittest.mock import patch

import numpy as np

from . import _script_seeds

# By library.
States = dict[str, Any]


def states() -> States:
    found = {"random": random.getstate(), "numpy": np.random.get_state()}
    torch = sys.modules.get("torch")
    return found | ({"torch": torch.get_rng_state().numpy()} if torch and hasattr(torch, "get_rng_state") else {})


def restore(saved: States) -> None:
    if "random" in saved:
        random.setstate(saved["random"])
    if "numpy" in saved:
        np.random.set_state(saved["numpy"])
    if "torch" in saved:
        import torch

        torch.set_rng_state(torch.tensor(saved["torch"]))


def digest(saved: States) -> str:
    hashed = hashlib.blake2b(digest_size=8)
    for state in saved.values():
        for part in state if isinstance(state, tuple) else [state]:
            hashed.update(part.tobytes() if isinstance(part, np.ndarray) else repr(part).encode())
    return hashed.hexdigest()


@contextlib.contextmanager
def server_seeded(init: int, sampling: int, own: States | None = None) -> Iterator[None]:
    """Seeds the server with the plain seeds, so that the same draws are easy to get in Flower. The app's `own` win.

    Unlike `seeded`, it holds no lock: clients must run while the server waits.
    """
    before = states()
    with _script_seeds.unnoted():
        random.seed(sampling)
        np.random.seed(init % 2**32)
        if torch := sys.modules.get("torch"):
            torch.manual_seed(init)
        restore(own or {})
        try:
            yield
        finally:
            restore(before)


def of_script() -> States:
    """The generators that the calling script has seeded."""
    return {library: state for library, state in states().items() if library in _script_seeds.libraries()}


@contextlib.contextmanager
def noting_seeds(seeded: States) -> Iterator[None]:
    """Adds the final state of each generator that the enclosed code seeds."""
    called = set()

    def note(library: str, seed: Any, *arguments: Any, **options: Any) -> Any:
        called.add(library)
        return seed(*arguments, **options)

    torch = sys.modules.get("torch")
    places = [("random", random, "seed"), ("numpy", np.random, "seed")]
    places += [("torch", module, "manual_seed") for module in ((torch, torch.random) if torch else ())]
    with contextlib.ExitStack() as stack:
        for library, module, name in places:
            stack.enter_context(patch.object(module, name, functools.partial(note, library, getattr(module, name))))
        yield
    seeded.update({library: state for library, state in states().items() if library in called})
