"""Tells the user's own code from that of Python and of installed packages, and finds its files."""

from __future__ import annotations

import ast
import functools
import importlib.util
import os
import re
import sys
import sysconfig
from collections.abc import Iterable, Iterator
from pathlib import Path
from types import FunctionType, ModuleType

_STDLIB = sysconfig.get_path("stdlib") + "/"
# Thousands of modules are looked at only once.
_foreign: set[str] = set()
_adopted: set[str] = set()


def adopt(package: str) -> None:
    """Counts a package as the user's although it is installed."""
    if package not in _adopted and package not in sys.stdlib_module_names:
        _adopted.add(package)
        _foreign.clear()


@functools.cache
def is_installed(path: str) -> bool:
    return f"{path}/".startswith(_STDLIB) or not {"site-packages", "dist-packages"}.isdisjoint(path.split("/"))


def is_own(namespace: dict[str, object]) -> bool:
    """Whether these are the globals of the user's script, notebook or module."""
    package, file = str(namespace.get("__name__")).partition(".")[0], namespace.get("__file__")
    if package in ("hcddl", "flwr", "torch"):
        return False
    if package in _adopted:
        return True
    return not is_installed(file) if isinstance(file, str) else package == "__main__"


def is_shipped(component: object) -> bool:
    """Whether it is one of `hcddl.algorithms`, which every installation has."""
    return str(getattr(component, "__module__", "")).startswith("hcddl.algorithms.")


def own_modules() -> list[ModuleType]:
    """Those that are imported."""
    found = []
    for name in sorted(sys.modules.copy().keys() - _foreign):
        # Lazy modules import something on every unknown attribute.
        if is_own(getattr(module := sys.modules.get(name), "__dict__", {})) and module:
            found.append(module)
        elif module and name != "__main__":
            _foreign.add(name)
    return found


def _outline(value: object, depth: int) -> object:
    if isinstance(value, (list, set, dict)):
        return id(value), len(value), list(map(id, value.values())) if isinstance(value, dict) else None
    if isinstance(value, functools._lru_cache_wrapper):
        return value.cache_info().currsize
    owner = value if isinstance(value, (type, FunctionType)) else type(value)
    if depth and is_own(getattr(sys.modules.get(owner.__module__), "__dict__", {})):
        return id(value), [_outline(inner, depth - 1) for inner in list(getattr(value, "__dict__", {}).values())]
    return id(value)


def globals_outline() -> object:
    """Differs once the user's code has imported one of its modules, or stored something in one."""
    items = (item for module in own_modules() for item in list(vars(module).items()))
    return [_outline(value, 2) for name, value in items if not name.startswith("__")]


def source_files(modules: Iterable[str], root: Path | None = None) -> Iterator[tuple[Path, Path]]:
    """The files of the user's modules among these, and of those that they import, each with its import root.

    With a `root`, modules are looked for only there.
    """
    queue = list(dict.fromkeys(name.partition(".")[0] for name in modules))
    for name in queue:
        for place in [root / f"{name}.py", root / name] if root else _places(name):
            for path in walk(place):
                if path.suffix == ".py":
                    queue.extend(sorted(set(_imports(path.read_bytes())).difference(queue)))
                if path.suffix in (".py", ".so"):
                    yield place.parent, path


def _places(name: str) -> list[Path]:
    """Where a top-level module is stored, unless Python or pip provides it."""
    if name in ("hcddl", "__main__") or name in sys.stdlib_module_names:
        return []
    try:
        spec = importlib.util.find_spec(name)
    except (ImportError, ValueError):
        return []
    if spec is None:
        return []
    places = spec.submodule_search_locations or ([spec.origin] if spec.origin and spec.has_location else [])
    return [place for place in map(Path, map(os.path.abspath, places)) if not _is_provided(place)]


def _is_provided(place: Path) -> bool:
    if place.parent.name in ("site-packages", "dist-packages"):
        return True
    # `pip install --target` may put packages beside the user's own.
    entry = re.compile(rf"(?m)^{re.escape(place.name)}[/,]")
    return any(entry.search(record.read_text("utf-8")) for record in place.parent.glob("*.dist-info/RECORD"))


def walk(place: Path) -> Iterator[Path]:
    """A file, or a folder's files without hidden ones, caches and virtual environments."""
    if place.is_file():
        yield place
    elif place.is_dir() and not (place / "pyvenv.cfg").exists():
        is_loop = any(place.samefile(parent) for parent in place.parents)
        for entry in [] if is_loop else sorted(place.iterdir()):
            if not entry.name.startswith(".") and entry.name != "__pycache__":
                yield from walk(entry)


def _imports(text: bytes) -> Iterator[str]:
    try:
        tree = ast.parse(text)
    except (SyntaxError, ValueError):
        # A package may hold files that it never imports.
        return
    for node in ast.walk(tree):
        if isinstance(node, ast.Import):
            yield from (alias.name.partition(".")[0] for alias in node.names)
        elif isinstance(node, ast.ImportFrom) and node.module and not node.level:
            yield node.module.partition(".")[0]
