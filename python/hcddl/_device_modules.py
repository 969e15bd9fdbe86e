"""Finds the user's modules that deployed nodes need, and their files."""

from __future__ import annotations

import importlib
import json
import os
import re
import sys
import traceback
from pathlib import Path

from . import _hcddl, _scenario_code, _shipping
from ._device_scripts import CACHE
from ._errors import HcddlError, warn
from ._own_code import is_shipped, walk

# For each component's name, the module whose import registers it.
_origins: dict[str, str] = {}


def note_origin(name: str, module: str | None = None) -> None:
    """Records which module is registering a component."""
    frames = (frame for frame, _ in traceback.walk_stack(sys._getframe()) if frame.f_code.co_name == "<module>")
    _origins[name] = module or next((frame.f_globals.get("__name__", "__main__") for frame in frames), "__main__")


def named() -> list[str]:
    """The modules in `HCDDL_PYTHON`."""
    return [name.strip() for name in os.environ.get("HCDDL_PYTHON", "").split(",") if name.strip()]


def needed(scenario: str) -> list[str]:
    """The named modules, or else those that registered a component whose name occurs in the scenario."""
    # Keys, comments and the scenario's own name select no component.
    values = re.sub(r"(?m)^(name:|\s*#).*|\w+:(?=\s)", "", scenario)
    words = re.findall(r"[\w/.-]+", values)
    if any(name in words and getattr(make, "_asks_clients", False) for _, name, make, *_ in _hcddl.components()):
        warn(
            "in a deployment, the global server calls every client's `evaluate` on its own host, without their "
            "`Context.state`; pass `evaluate_fn` to score the model on the server's data instead"
        )
    used = list(dict.fromkeys(module for name, module in _origins.items() if name in words))
    if named():
        used = list(dict.fromkeys([*named(), *(module for module in used if module in _scenario_code.modules())]))
    if not used and _names_shipped_algorithm(scenario):
        return ["hcddl.algorithms"]
    of_script = [word for word in words if _origins.get(word, "__main__") == "__main__"]
    return [_stored(of_script) if module == "__main__" else module for module in used]


def _names_shipped_algorithm(scenario: str) -> bool:
    """Only a policy counts, because a table may well have a column called `port`."""
    tiers = json.loads(_hcddl.yaml_as_json(scenario)).get("tiers") or {}
    words = re.findall(r"\w+", str([(tier or {}).get("policy") for tier in tiers.values()]))
    return any(name in words and is_shipped(make) for _, name, make, *_ in _hcddl.components())


def _stored(words: list[str]) -> str:
    """Nodes cannot import the script that deploys them, so its components become a module. Returns its name."""
    folder = Path.home() / ".hcddl" / CACHE / "components"
    name = _shipping.write_module(words, folder)
    if str(folder) not in sys.path:
        sys.path.append(str(folder))
    importlib.invalidate_caches()
    return name


def sources(modules: list[str], extra: list[str]) -> dict[str, bytes]:
    """The modules, the user's modules that they import, and the `extra` paths, by their names on a host."""
    files = list(_shipping.files_of(modules))
    found = {str(path.relative_to(root)): path.read_bytes() for root, path in reversed(files)}
    roots = [root for root, _ in files]
    for place in map(Path, map(os.path.abspath, extra)):
        if not place.exists():
            raise HcddlError(f"--ship {place}: no such file or directory")
        root = next((root for root in roots if place.is_relative_to(root)), place.parent)
        for path in walk(place):
            name, content = str(path.relative_to(root)), path.read_bytes()
            if found.setdefault(name, content) != content:
                raise HcddlError(f"--ship {place}: another file is already shipped as `{name}`; rename one")
    return found
