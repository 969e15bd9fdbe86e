"""What a user's code mentions, so that a run prepares only for what the code can ask of it."""

from __future__ import annotations

import dis
import functools
import inspect
import itertools
import types
from collections.abc import Iterable
from typing import Any

import numpy as np

from ._code_walk import PLAIN, codes_of, variables
from ._own_code import is_own

# They draw random numbers only under a name that says so.
_TRANSPARENT = ("builtins", "collections", "functools", "hcddl", "itertools", "math", "numpy", "operator")


class Mentions:
    """Covers some functions, the user's functions that they name, and the methods of `owner` that they name.

    Attributes:
        names: Globals and attributes.
        keywords: The names of keyword arguments, and other strings in tuples.
        strings: All strings.
        of_self: The attributes of `self`.
    """

    def __init__(self, roots: Iterable[Any], owner: type | None = None) -> None:
        self.names: set[str] = set()
        self.keywords: set[str] = set()
        self.strings: set[str] = set()
        self._codes: list[types.CodeType] = []
        self._packages: set[str] = set()
        self._owner, self._is_opaque = owner, False
        for root in roots:
            self._visit(root)

    @functools.cached_property
    def may_draw(self) -> bool:
        """Whether the code may use the global random generators."""
        return self._is_opaque or any("rand" in name for name in self.names)

    @functools.cached_property
    def of_self(self) -> set[str]:
        pairs = (pair for code in self._codes for pair in itertools.pairwise(dis.get_instructions(code)))
        # One instruction may load two variables.
        return {
            second.argval
            for first, second in pairs
            if second.opname.endswith(("_ATTR", "_METHOD")) and first.argrepr.split(", ")[-1] == "self"
        }

    def uses(self, package: str) -> bool:
        return any(name.startswith(package) for name in self._packages | self.names)

    def _visit(self, value: Any) -> None:
        if isinstance(value, (staticmethod, classmethod)):
            value = value.__func__
        if isinstance(value, (*PLAIN, np.ndarray, np.ufunc)):
            return
        home = value.__name__ if isinstance(value, types.ModuleType) else getattr(value, "__module__", None)
        self._packages.add(str(home).partition(".")[0])
        is_transparent = str(home).partition(".")[0] in _TRANSPARENT and "random" not in str(home)
        if not isinstance(value, types.FunctionType):
            self._is_opaque |= not is_transparent or isinstance(value, functools.partial)
        elif value.__code__ not in self._codes:
            self._is_opaque |= not (is_transparent or is_own(value.__globals__))
            self._function(value)

    def _function(self, function: types.FunctionType) -> None:
        codes = list(codes_of(function.__code__))
        self._codes += codes
        constants = [constant for code in codes for constant in code.co_consts]
        keywords = {str(one) for group in constants if isinstance(group, (tuple, frozenset)) for one in group}
        names = {name for code in codes for name in code.co_names}
        self._is_opaque |= any(dis.opmap["IMPORT_NAME"] in code.co_code[::2] for code in codes)
        self.names |= names
        self.keywords |= keywords
        self.strings |= keywords | {constant for constant in constants if isinstance(constant, str)}
        defaults = (*(function.__defaults__ or ()), *(function.__kwdefaults__ or {}).values())
        outer = (value for name, value in variables(function).items() if name != "__class__")
        classes = inspect.getmro(self._owner) if self._owner else ()
        methods = (vars(kind)[name] for kind in classes for name in sorted(names) if callable(vars(kind).get(name)))
        for value in (*outer, *defaults, *methods):
            self._visit(value)
