"""Takes the components that a user has registered to the nodes of a cluster.

cloudpickle stores what a script or notebook defines by value, and what a module defines by name. So the user's own
modules travel as files.
"""

from __future__ import annotations

import importlib
import os
import pickle
import signal
import sys
import sysconfig
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from . import _hcddl
from ._errors import HcddlError

_FILE = "components.pickle"
# These may hold whole datasets, and only a scenario can name them. A policy may name the other kinds itself.
_LARGE = ("data", "models", "learners")

# The arguments of `_hcddl.register`.
Component = tuple[str, str, Callable[..., Any], str, list[str]]


@dataclass
class _Shipment:
    costs: Path
    """The file of `flops="measure"`: a node that measured again would get other virtual times."""
    pickles: list[bytes] = field(default_factory=list)
    imports: list[str] = field(default_factory=list)
    """Modules that register what could not be pickled."""
    search_path: list[Path] = field(default_factory=list)


def store(components: list[Component], words: list[str], bundle: Path) -> tuple[str, list[Path]]:
    """Stores what scenarios with these words need. Returns the interpreter and the files that nodes must have."""
    shipment = _Shipment(Path(os.environ.get("HCDDL_COSTS") or "hcddl-costs.json").absolute())
    files = {shipment.costs} if shipment.costs.is_file() else set()
    if any(name in words for _, name, *_ in components):
        for component in components:
            if component[1] in words or component[0] not in _LARGE:
                _add(shipment, component, is_named=component[1] in words)
        folders = [folder for entry in sys.path if not _is_installed(folder := Path(entry).absolute())]
        for folder, sources in _own_modules():
            folders.append(folder)
            files.update(sources)
        shipment.search_path = list(dict.fromkeys(folders))
    partial = Path(bundle, f".{_FILE}")
    with partial.open("wb") as file:
        pickle.dump(shipment, file)
    partial.replace(partial.with_name(_FILE))
    return sys.executable, sorted(files)


def _add(shipment: _Shipment, component: Component, is_named: bool) -> None:
    try:
        shipment.pickles.append(importlib.import_module("cloudpickle").dumps(component))
    except Exception as error:
        shipment.imports = os.environ.get("HCDDL_PYTHON", "").replace(",", " ").split()
        if is_named and not shipment.imports:
            remedy = "run `pip install cloudpickle`" if isinstance(error, ImportError) else "make it picklable"
            raise HcddlError(
                f"`{component[1]}` cannot be sent to the nodes: {error}; {remedy}, or register it in a module that "
                "HCDDL_PYTHON names"
            ) from error


def _is_installed(path: Path) -> bool:
    return path.is_relative_to(sysconfig.get_path("stdlib")) or bool({"site-packages", "dist-packages"} & {*path.parts})


def _own_modules() -> Iterator[tuple[Path, list[Path]]]:
    """The import root and the source files of each imported module that is not installed."""
    for module in list(sys.modules.values()):
        # Lazy modules import something on every unknown attribute.
        spec = getattr(module, "__dict__", {}).get("__spec__")
        if not spec or not spec.has_location or spec.name.partition(".")[0] == "hcddl":
            continue
        file = Path(spec.origin).absolute()
        is_package = file.stem == "__init__"
        depth = spec.name.count(".") + is_package
        if not _is_installed(file) and file.is_file() and depth < len(file.parents):
            # A package may import its other modules only during training.
            yield file.parents[depth], [file, *(file.parent.rglob("*.py") if is_package else ())]


def work(bundle: str, root: str, *runs: str) -> int:
    """Registers the stored components and runs `hcddl study-worker`."""
    _restore(Path(bundle), Path(root))
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    return _hcddl.main(["hcddl", "study-worker", bundle, root, *runs])


def _restore(bundle: Path, root: Path) -> None:
    shipment: _Shipment = pickle.loads((bundle / _FILE).read_bytes())
    sys.path[:0] = [str(root / folder.relative_to(folder.anchor)) for folder in shipment.search_path]
    os.environ["HCDDL_COSTS"] = str(root / shipment.costs.relative_to(shipment.costs.anchor))
    try:
        for name in shipment.imports:
            importlib.import_module(name)
        # Loading imports modules, whose own registrations must not replace the stored ones.
        components = [pickle.loads(stored) for stored in shipment.pickles]
    except (ImportError, FileNotFoundError) as error:
        advice = "install packages on every node; on Ray, send files with --ship and open them by relative paths"
        raise HcddlError(f"cannot load your components: {error}; {advice}") from error
    for component in components:
        _hcddl.register(*component)
