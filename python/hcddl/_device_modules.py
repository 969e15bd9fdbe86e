"""Finds the user's modules that deployed nodes need, and their files."""

from __future__ import annotations

import ast
import importlib.util
import os
import re
import sys
import traceback
from collections.abc import Iterator
from pathlib import Path

from ._errors import HcddlError

# For each component's name, the module whose import registers it.
_origins: dict[str, str] = {}


def note_origin(name: str) -> None:
    """Records which module is registering a component."""
    frames = (frame for frame, _ in traceback.walk_stack(sys._getframe()) if frame.f_code.co_name == "<module>")
    _origins[name] = next((frame.f_globals.get("__name__", "__main__") for frame in frames), "__main__")


def named() -> list[str]:
    """The modules in `HCDDL_PYTHON`."""
    return [name.strip() for name in os.environ.get("HCDDL_PYTHON", "").split(",") if name.strip()]


def needed(scenario: str) -> list[str]:
    """The named modules, or else those that registered a component whose name occurs in the scenario."""
    # Keys, comments and the scenario's own name select no component.
    values = re.sub(r"(?m)^(name:|\s*#).*|\w+:(?=\s)", "", scenario)
    used = (
        module for name, module in _origins.items() if re.search(rf"(?<![\w/.-]){re.escape(name)}(?![\w/.-])", values)
    )
    return named() or list(dict.fromkeys(used))


def require_importable(modules: list[str]) -> None:
    """Nodes cannot import the script that deploys them."""
    if "__main__" in modules:
        raise HcddlError(
            "the scenario uses a component that this script or notebook registers; "
            "register it at the top level of a module, and import that module"
        )


def sources(modules: list[str], extra: list[str]) -> dict[str, bytes]:
    """The modules, the user's modules that they import, and the `extra` paths, by their names on a host."""
    found: dict[str, bytes] = {}
    roots: list[Path] = []
    queue = list(dict.fromkeys(name.partition(".")[0] for name in modules))
    for name in queue:
        for place in _places(name):
            roots.append(place.parent)
            for path in _walk(place):
                if path.suffix == ".py":
                    text = found.setdefault(str(path.relative_to(place.parent)), path.read_bytes())
                    queue.extend(sorted(set(_imports(text)).difference(queue)))
    for place in map(Path, map(os.path.abspath, extra)):
        if not place.exists():
            raise HcddlError(f"--ship {place}: no such file or directory")
        root = next((root for root in roots if place.is_relative_to(root)), place.parent)
        for path in _walk(place):
            name, content = str(path.relative_to(root)), path.read_bytes()
            if found.setdefault(name, content) != content:
                raise HcddlError(f"--ship {place}: another file is already shipped as `{name}`; rename one")
    return found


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
    return [place for place in map(Path, map(os.path.abspath, places)) if not _is_installed(place)]


def _is_installed(place: Path) -> bool:
    if place.parent.name in ("site-packages", "dist-packages"):
        return True
    # `pip install --target` may put packages beside the user's own.
    entry = re.compile(rf"(?m)^{re.escape(place.name)}[/,]")
    return any(entry.search(record.read_text("utf-8")) for record in place.parent.glob("*.dist-info/RECORD"))


def _walk(place: Path) -> Iterator[Path]:
    """A file, or a folder's files without hidden ones, caches and virtual environments."""
    if place.is_file():
        yield place
    elif place.is_dir() and not (place / "pyvenv.cfg").exists():
        is_loop = any(place.samefile(parent) for parent in place.parents)
        for entry in [] if is_loop else sorted(place.iterdir()):
            if not entry.name.startswith(".") and entry.name != "__pycache__":
                yield from _walk(entry)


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
