"""A digest of the user's code and of the values that it uses, by which stored results notice other code.

It must be the same in every process, and before and after a run. So it leaves out what code usually changes as it
runs: the globals that it assigns, lists of plain values, and the counters of objects.
"""

from __future__ import annotations

import argparse
import contextlib
import dataclasses
import dis
import functools
import hashlib
import json
import re
import sys
import types
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import numpy as np

from . import _hcddl
from ._own_code import is_own

_PLAIN = (bool, int, float, complex, str, bytes, type(None), np.generic)
_ITEMS_MAX, _VALUES_MAX, _DEPTH_MAX = 16, 4096, 12
# A model is often named after its dataset, so these kinds count only under their own key.
_KEYS = {"models": "model", "data": "data", "learners": "learner"}


def of_scenario(text: str) -> str | None:
    """Covers the registered components that a scenario names."""
    scenario = {key: value for key, value in json.loads(text).items() if key not in ("name", "description")}
    named = {kind: _words(scenario.get(key)) for kind, key in _KEYS.items()}
    elsewhere = _words([value for key, value in scenario.items() if key not in _KEYS.values()])
    used = [make for kind, name, make, *_ in _hcddl.components() if name in named.get(kind, elsewhere)]
    parts = [part for make in used for part in _Walk().parts(make, 0)]
    if isinstance(learner := scenario.get("learner"), dict) and learner.get("name") == "Flower app" and learner["app"]:
        from ._flower_project import Project

        parts += [path.read_bytes() for path in Project(Path(learner["app"])).sources()]
    return hashlib.blake2b(repr(parts).encode(), digest_size=16).hexdigest() if parts else None


def _words(value: Any) -> set[str]:
    return set(re.findall(r'[" (]([A-Za-z_]\w*)(?=[(),]|"(?!:))', json.dumps(value)))


def _codes(code: types.CodeType) -> Iterator[types.CodeType]:
    yield code
    for constant in code.co_consts:
        if isinstance(constant, types.CodeType):
            yield from _codes(constant)


def variables(function: types.FunctionType) -> dict[str, Any]:
    """The variables of enclosing scopes that a function uses, and the globals of the user's."""
    names = [name for code in _codes(function.__code__) for name in code.co_names]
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


class _Walk:
    def __init__(self) -> None:
        self._seen: dict[int, Any] = {}

    def parts(self, value: Any, depth: int) -> Iterator[Any]:
        torch = sys.modules.get("torch")
        if isinstance(value, _PLAIN):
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
            yield from (item for item in items if isinstance(value, tuple) or not isinstance(item, _PLAIN))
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
        codes = list(_codes(function.__code__))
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
        if is_own(getattr(sys.modules.get(kind.__module__), "__dict__", {})):
            yield from kind.__bases__
            yield from (item for key, item in vars(kind).items() if callable(item) or not key.startswith("_"))

    def _object(self, value: Any) -> Iterator[Any]:
        yield type(value)
        is_settings = dataclasses.is_dataclass(value) or isinstance(value, (argparse.Namespace, types.SimpleNamespace))
        # Loggers, clients of services and the like reach much that changes.
        if is_settings or callable(value) or hasattr(type(value), "__len__") or type(value).__module__ == "hcddl._data":
            for key, item in getattr(value, "__dict__", {}).items():
                is_setting = is_settings or key in ("batch_size", "_fingerprint", "__wrapped__")
                if is_setting or not (key.startswith("_") or isinstance(item, (int, str, dict))):
                    yield item
