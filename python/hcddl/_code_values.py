"""The values that the user's code can reach: splits, settings, plain objects and state, each under its variable."""

from __future__ import annotations

import collections
import contextlib
import dis
import enum
import functools
import io
import logging
import os
import types
import zlib
from collections.abc import Iterable, Iterator
from typing import Any

import numpy as np

from ._code_walk import PLAIN, Walk, codes_of, is_of_torch, is_own_class, variables
from ._own_code import is_own

COLLECTIONS = (list, tuple, collections.deque)
# Nothing in them bears on a result.
INERT = (types.ModuleType, types.BuiltinFunctionType, logging.Logger, io.IOBase, np.ufunc)
_MUTATORS = {"append", "appendleft", "extend", "insert", "pop", "popleft", "remove", "clear", "add", "setdefault"}
_MUTATORS |= {"update", "sort", "shuffle", "add_", "sub_", "mul_", "copy_", "load_state_dict"}
# Packages whose public attributes are settings.
_TRANSPARENT = ("torch.utils.data", "torch.nn", "torchvision", "argparse", "types", "hcddl._torch", "hcddl._data")
_DEPTH_MAX, _OBJECTS_MAX, _BYTES_MAX = 16, 200_000, 1 << 28

Named = Iterator[tuple[str, Any]]


def code_members(value: Any) -> Named | None:
    """What a function or class refers to; `None` for other values. An empty name continues the enclosing one."""
    if isinstance(value, types.FunctionType):
        if not is_own(value.__globals__) and not str(value.__module__).startswith("hcddl"):
            return iter([("", getattr(value, "__wrapped__", None))])
        defaults = (*(value.__defaults__ or ()), *(value.__kwdefaults__ or {}).values())
        own = {f"{value.__name__}.{key}": item for key, item in vars(value).items() if key[0] != "_"}
        return iter([*variables(value).items(), *own.items(), *((value.__name__, item) for item in defaults)])
    if isinstance(value, type):
        members = [*vars(value).items(), *(("", base) for base in value.__bases__)] if is_own_class(value) else []
        return ((f"{value.__name__}.{key}", item) for key, item in members if callable(item) or key[0] != "_")
    if isinstance(value, functools.partial):
        return iter([("", value.func), *(("", item) for item in value.args), *value.keywords.items()])
    if isinstance(value, (types.MethodType, staticmethod, classmethod)):
        return iter([("", value.__func__), ("", getattr(value, "__self__", None))])
    return iter([("", value.fget)]) if isinstance(value, property) else None


def _changed_by(code: types.CodeType) -> Iterator[str]:
    """The variables and attributes that it may change. In doubt, all of a line."""
    starts, loaded = dict(dis.findlinestarts(code)), list[str]()
    for one in () if code.co_name in ("__init__", "__post_init__") else dis.get_instructions(code):
        if one.offset in starts:
            loaded = []
        if one.opname in ("STORE_GLOBAL", "STORE_ATTR") or (
            one.opname == "STORE_DEREF" and one.argval in code.co_freevars
        ):
            yield one.argval
        elif one.opname in ("STORE_SUBSCR", "STORE_SLICE", "DELETE_SUBSCR"):
            yield from loaded
        elif one.opname in ("LOAD_GLOBAL", "LOAD_DEREF", "LOAD_ATTR", "LOAD_METHOD"):
            loaded.append(one.argval)
            yield from loaded if one.argval in _MUTATORS or "shuffle" in loaded else ()


def _is_path(value: Any) -> bool:
    return isinstance(value, os.PathLike) or (isinstance(value, str) and os.sep in value and " " not in value)


class _Values:
    def __init__(self, left_out: set[str]) -> None:
        self._left_out = left_out
        self._seen: dict[int, Any] = {}
        self.changed: set[str] = set()
        self.uncovered: set[str] = set()

    def parts(self, name: str, value: Any, depth: int) -> Iterator[Any]:
        if _is_path(value):
            # Data may move, so only the name counts.
            self.uncovered.add(f"the files of `{name}`")
            yield os.path.basename(value) if os.path.splitext(value)[1] else None
        elif isinstance(value, (*PLAIN, range, slice, enum.Enum, np.dtype)):
            yield repr(value)
        elif depth > _DEPTH_MAX or len(self._seen) > _OBJECTS_MAX:
            self.uncovered.add(f"all of `{name}`")
        elif id(value) not in self._seen and not isinstance(value, INERT):
            self._seen[id(value)] = value
            is_ours = str(getattr(value, "__module__", "")).startswith("hcddl")
            for key, item in self._members(name, value):
                is_data = code_members(item) is None and not isinstance(item, INERT)
                # An attribute of a class is only the initial value of its objects'.
                is_default = isinstance(value, type) and isinstance(item, PLAIN)
                if is_data and not (is_ours or is_default) and key.rpartition(".")[2] in self._left_out:
                    self.uncovered.add(f"`{key}`")
                else:
                    yield from self.parts(key or name, item, depth + 1)

    def _members(self, name: str, value: Any) -> Named:
        if isinstance(value, types.FunctionType) and is_own(value.__globals__):
            for code in codes_of(value.__code__):
                self.changed.update(_changed_by(code))
                yield "", zlib.crc32(code.co_code + repr(code.co_names).encode())
                yield "", [one for one in code.co_consts if isinstance(one, (int, float))]
        if (members := code_members(value)) is not None:
            yield from members
        elif isinstance(value, dict):
            yield from (("", list(value)), ("", list(value.values())))
        elif isinstance(value, (set, frozenset)):
            yield "", sorted(repr(item) for item in value if isinstance(item, PLAIN))
        elif isinstance(value, COLLECTIONS):
            are_numbers = set(map(type, value)) <= {int, float, np.int64}
            yield from (("", item) for item in ([zlib.crc32(repr(value).encode())] if are_numbers else value))
        elif isinstance(value, np.ndarray) or is_of_torch(value, "Tensor"):
            yield "", self._array(name, value)
        else:
            yield from self._object(name, value)

    def _array(self, name: str, value: Any) -> Any:
        if is_of_torch(value, "nn.Parameter"):
            return list(Walk().parts(value, 0))
        with contextlib.suppress(RuntimeError, TypeError, ValueError):
            array = value if isinstance(value, np.ndarray) else value.detach().cpu().numpy()
            if array.nbytes <= _BYTES_MAX:
                return array.tolist() if array.dtype.hasobject else zlib.crc32(np.ascontiguousarray(array).data)
        self.uncovered.add(f"all of `{name}`")
        return None

    def _object(self, name: str, value: Any) -> Named:
        kind, attributes = type(value), getattr(value, "__dict__", None)
        yield from (("", kind.__name__), ("", kind))
        if is_of_torch(value, "nn.Module"):
            yield "", [*value.children(), *value.parameters(recurse=False)]
            yield from (
                (key, item)
                for key, item in vars(value).items()
                if is_own_class(kind) and key[0] != "_" and key != "training"
            )
        elif is_of_torch(value, "Generator"):
            yield "", value.initial_seed()
        elif is_of_torch(value, "dtype") or is_of_torch(value, "device"):
            yield "", str(value)
        elif kind.__module__.startswith("pandas") and hasattr(value, "to_numpy"):
            yield "", value.to_numpy()
        elif attributes is not None and (is_own_class(kind) or kind.__module__.startswith(_TRANSPARENT)):
            # A sampler's epoch is set as it runs.
            keys = (key for key in attributes if is_own_class(kind) or not (key[0] == "_" or key == "epoch"))
            yield from ((f"{kind.__name__}.{key}", attributes[key]) for key in list(keys) if key != "stated_reduction")
        elif attributes and "__wrapped__" in attributes:
            yield "", attributes["__wrapped__"]
        elif "_fingerprint" not in (attributes or ()) and not kind.__module__.startswith(("hcddl", "typing")):
            self.uncovered.add(f"`{name}`")


def values_of(components: Iterable[Any]) -> tuple[list[Any], list[str]]:
    """The parts of a digest, and the names of what it leaves out, such as the variables that the code changes."""
    whole = _Values(set())
    collections.deque(whole.parts("", list(components), 0), maxlen=0)
    constant = _Values(whole.changed)
    return list(constant.parts("", list(components), 0)), sorted(constant.uncovered)
