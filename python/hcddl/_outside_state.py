"""Notices state that the user's code keeps in Python variables, which neither processes nor checkpoints share."""

from __future__ import annotations

import itertools
import random
import types
from collections.abc import Iterable, Mapping
from typing import Any

import numpy as np

from ._clock import is_stand_in
from ._code_values import COLLECTIONS, INERT, code_members
from ._code_walk import PLAIN, Walk, codes_of, is_of_torch, is_own_class
from ._own_code import is_own
from ._state import checksum

_DEPTH_MAX, _ITEMS_MAX, _VALUES_MAX = 8, 256, 4096
# These fill caches and set flags as they are used.
_CACHING = ("hcddl", "transformers", "datasets", "pandas", "pathlib", "threading", "torch._", "torch.amp", "typing")


class Snapshot:
    """An outline of the variables that some functions reach. `module` is the one whose weights jobs swap.

    Attributes:
        may_sleep: Whether the user's code mentions `sleep`.
    """

    def __init__(self, roots: Mapping[str, Any], module: Any = None) -> None:
        self._seen = {} if module is None else {id(tensor): tensor for tensor in module.parameters()}
        self._swapped = set() if module is None else set(map(id, module.modules()))
        self._values: dict[str, list[Any]] = {}
        self.may_sleep = False
        for name, value in {"module": module, **roots}.items():
            self._visit(name, value, 0)

    def changed_since(self, before: Snapshot) -> list[str]:
        return sorted(name for name, values in self._values.items() if values != before._values.get(name, []))

    def _visit(self, name: str, value: Any, depth: int) -> None:
        values = self._values.setdefault(name, [])
        if isinstance(value, (*PLAIN, itertools.count)):
            values.extend([] if value is None else [repr(value)])
            return
        if id(value) in self._seen or isinstance(value, INERT) or is_stand_in(value):
            return
        self._seen[id(value)] = value
        if isinstance(value, types.FunctionType) and is_own(value.__globals__):
            self.may_sleep |= any("sleep" in code.co_names + code.co_freevars for code in codes_of(value.__code__))
        if (members := code_members(value)) is not None:
            for key, item in members:
                self._visit(key or name, item, 0)
        elif depth < _DEPTH_MAX and len(values) < _VALUES_MAX:
            self._visit(name, type(value), depth)
            for item in self._inside(value):
                self._visit(name, item, depth + 1)

    def _inside(self, value: Any) -> Iterable[Any]:
        if isinstance(value, (dict, set, *COLLECTIONS)):
            items = list(value.values() if isinstance(value, dict) else value)
            return len(items), *items[:: len(items) // _ITEMS_MAX + 1]
        if isinstance(value, np.ndarray) or is_of_torch(value, "Tensor"):
            return Walk().parts(value, 0)
        if isinstance(value, (random.Random, np.random.Generator, np.random.RandomState)):
            return [checksum(value)]
        if is_of_torch(value, "Generator"):
            return [value.get_state()]
        if is_of_torch(value, "nn.Module"):
            return self._of_module(value)
        if is_of_torch(value, "utils.data.DataLoader"):
            return [value.generator]
        if is_of_torch(value, "utils.data.Dataset") or type(value).__module__.startswith(_CACHING):
            return []
        return list(getattr(value, "__dict__", {}).values())

    def _of_module(self, module: Any) -> Iterable[Any]:
        for part in module.modules():
            if id(part) not in self._swapped:
                yield from (*part.parameters(recurse=False), *part.buffers(recurse=False))
            if is_own_class(type(part)):
                yield type(part)
                # A tensor in an attribute is usually an output that the loss reads in the same step.
                for key, item in list(vars(part).items()):
                    if isinstance(item, (int, float)) and key != "training":
                        self._visit(f"{type(part).__name__}.{key}", item, 0)


def warning(names: Iterable[str], *, is_late: bool) -> str:
    """`is_late` says that jobs may have run in other processes already."""
    lost = "earlier jobs may have run in processes that do not share it, and " if is_late else ""
    return (
        f"your code keeps state in {', '.join(f'`{name}`' for name in names)}, so {lost}clients run in one process, "
        "with `threads=1` in a fixed order; checkpoints and deployed hosts do not share it. Keep it in "
        "`hcddl.client_state()`, or return numbers from `fit`"
    )
