"""Walks from a function or object to the code and the values that it uses.

Stored results hold a digest of this walk, so what it yields must not change. It leaves out what code usually changes as
it runs: the globals that it assigns, lists of plain values, and the counters of objects.
"""

from __future__ import annotations

import argparse
import contextlib
import dataclasses
import dis
import functools
import hashlib
import sys
import types
from collections.abc import Iterator
from typing import Any

import numpy as np

from ._own_code import is_own

PLAIN = (bool, int, float, complex, str, bytes, type(None), np.generic)
_ITEMS_MAX, _VALUES_MAX, _DEPTH_MAX = 16, 4096, 12


def is_own_class(kind: type) -> bool:
    return is_own(getattr(sys.modules.get(kind.__module__), "__dict__", {}))


def is_of_torch(value: Any, name: str) -> bool:
    """Whether it is an instance of a class such as `nn.Module`, without importing PyTorch."""
    torch: Any = sys.modules.get("torch")
    return bool(torch) and isinstance(value, functools.reduce(getattr, name.split("."), torch))


def codes_of(code: types.CodeType) -> Iterator[types.CodeType]:
    yield code
    for constant in code.co_consts:
        if isinstance(constant, types.CodeType):
            yield from codes_of(constant)


def variables(function: types.FunctionType) -> dict[str, Any]:
    """The variables of enclosing scopes that a function uses, and the globals of the user's."""
    names = [name for code in codes_of(function.__code__) for name in code.co_names]
    scope = function.__globals__ if is_own(function.__globals__) else {}
    found = {name: scope[name] for name in names if name in scope and not name.startswith("__")}
    for key, module in list(found.items()):
        if isinstance(module, types.ModuleType) and is_own(vars(module)):
            found |= {f"{key}.{name}": vars(module)[name] for name in names if name in vars(module)}
    for name, cell in zip(function.__code__.co_freevars, function.__closure__ or (), strict=True):
        with contextlib.suppress(ValueError):
            found[name] = cell.cell_contents
    return found


def _sample(array: Any) -> bytes:
    if not isinstance(array, np.ndarray):
        with contextlib.suppress(RuntimeError, TypeError, ValueError):
            return _sample(array.detach().reshape(-1)[:: array.numel() // _VALUES_MAX | 1].cpu().double().numpy())
        return b""
    values = b"" if array.dtype.hasobject else array.flat[:: array.size // _VALUES_MAX | 1].tobytes()
    return hashlib.blake2b(values, digest_size=8).digest()


class Walk:
    def __init__(self) -> None:
        self._seen: dict[int, Any] = {}

    def parts(self, value: Any, depth: int) -> Iterator[Any]:
        torch = sys.modules.get("torch")
        if isinstance(value, PLAIN):
            yield value
        elif isinstance(value, np.ndarray) or (torch and isinstance(value, torch.Tensor)):
            yield _sample(value)
        elif depth < _DEPTH_MAX and id(value) not in self._seen:
            self._seen[id(value)] = value
            for inner in self._inside(value):
                yield from self.parts(inner, depth + 1)

    def _inside(self, value: Any) -> Iterator[Any]:
        torch = sys.modules.get("torch")
        if isinstance(value, types.FunctionType):
            yield from self._function(value)
        elif isinstance(value, type):
            yield from self._class(value)
        elif isinstance(value, functools.partial):
            yield from (value.func, *value.args, value.keywords)
        elif isinstance(value, (types.MethodType, staticmethod, classmethod)):
            yield from (value.__func__, getattr(value, "__self__", None))
        elif isinstance(value, (list, tuple)):
            items = value[:: len(value) // _ITEMS_MAX + 1]
            yield from (item for item in items if isinstance(value, tuple) or not isinstance(item, PLAIN))
        elif isinstance(value, dict):
            yield from (item for key, item in list(value.items())[:_VALUES_MAX] if isinstance(key, str))
        elif isinstance(value, types.BuiltinFunctionType):
            yield value.__name__
        elif torch and isinstance(value, torch.nn.Module):
            for part in value.modules():
                yield from (type(part), *part.parameters(recurse=False))
                yield from (item for key, item in vars(part).items() if key[0] != "_" and key != "training")
        elif not isinstance(value, types.ModuleType):
            yield from self._object(value)

    def _function(self, function: types.FunctionType) -> Iterator[Any]:
        codes = list(codes_of(function.__code__))
        if is_own(function.__globals__):
            for code in codes:
                constants = (one for one in code.co_consts if not isinstance(one, (types.CodeType, frozenset)))
                yield repr((code.co_code, code.co_names, *constants))
            yield from (*(function.__defaults__ or ()), function.__kwdefaults__)
        elif not str(function.__module__).startswith("hcddl"):
            yield from (function.__name__, getattr(function, "__wrapped__", None))
            return
        stores = ("STORE_GLOBAL", "STORE_DEREF")
        assigned = {one.argval for code in codes for one in dis.get_instructions(code) if one.opname in stores}
        yield from (value for name, value in variables(function).items() if name not in assigned)

    def _class(self, kind: type) -> Iterator[Any]:
        yield kind.__name__
        if is_own_class(kind):
            yield from kind.__bases__
            yield from (item for key, item in vars(kind).items() if callable(item) or not key.startswith("_"))

    def _object(self, value: Any) -> Iterator[Any]:
        yield type(value)
        is_settings = dataclasses.is_dataclass(value) or isinstance(value, (argparse.Namespace, types.SimpleNamespace))
        # Loggers, clients of services and the like reach much that changes.
        if is_settings or callable(value) or hasattr(type(value), "__len__") or type(value).__module__ == "hcddl._data":
            for key, item in getattr(value, "__dict__", {}).items():
                if key in ("stated_task", "stated_reduction") and item is None:
                    continue
                is_setting = is_settings or key in ("batch_size", "_fingerprint", "__wrapped__")
                if is_setting or not (key.startswith("_") or isinstance(item, (int, str, dict))):
                    yield item
