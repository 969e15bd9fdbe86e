"""Takes registered components to other machines: the nodes of Ray and Slurm, and the hosts of a deployment.

They become a module that registers them when it is imported. cloudpickle stores what a script or notebook defines by
value, and what a module defines by name. So the user's own modules travel beside it, as files.
"""

from __future__ import annotations

import hashlib
import importlib
import json
import os
import pickle
import signal
import sys
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

from . import _hcddl
from ._errors import HcddlError
from ._jobs import by_value
from ._own_code import is_installed, is_shipped, own_modules, source_files

PREFIX = "hcddl_components_"
_MANIFEST = "components.json"
# These may hold whole datasets, and only a scenario can name them. A policy may name the other kinds itself.
_LARGE = ("data", "models", "learners")


@dataclass
class _Deferred:
    """A constructor that is loaded only if it is called, because loading may import PyTorch or what a host lacks."""

    stored: bytes

    @cached_property
    def make(self) -> Callable[..., object]:
        registered = _hcddl.components()
        make: Callable[..., object] = pickle.loads(self.stored)
        # As in `register`.
        for component in registered:
            _hcddl.register(*component)
        return make

    def __call__(self, /, **options: object) -> object:
        return self.make(**options)


def write_module(words: list[str], folder: Path) -> str:
    """Stores what scenarios with these words need, and returns the name of the module."""
    pickles, imports = [], []
    for component in _hcddl.components():
        kind, name, make, *description = component
        try:
            if name in words:
                pickles.append(by_value(component))
            elif not (kind in _LARGE or is_shipped(make)):
                pickles.append(pickle.dumps((kind, name, _Deferred(by_value(make)), *description)))
        except Exception as error:
            imports = os.environ.get("HCDDL_PYTHON", "").replace(",", " ").split()
            if name in words and not imports:
                remedy = "run `pip install cloudpickle`" if isinstance(error, ImportError) else "make it picklable"
                raise HcddlError(
                    f"`{name}` cannot be sent to the nodes: {error}; {remedy}, or register it in a module that "
                    "HCDDL_PYTHON names"
                ) from error
    stored = pickle.dumps((sys.version_info[:2], imports, pickles))
    module = PREFIX + hashlib.sha256(stored).hexdigest()[:16]
    folder.mkdir(0o700, parents=True, exist_ok=True)
    _replace(folder / f"{module}.pickle", stored)
    _replace(folder / f"{module}.py", b"from hcddl._shipping import register\n\nregister(__file__)\n")
    return module


def _replace(path: Path, content: bytes) -> None:
    partial = path.with_name(f".{path.name}")
    partial.write_bytes(content)
    partial.replace(path)


def register(module: str) -> None:
    """Runs when such a module is imported."""
    version, imports, pickles = pickle.loads(Path(module).with_suffix(".pickle").read_bytes())
    if version != sys.version_info[:2]:
        raise ImportError("a script's components need Python {}.{}; use it, or move them to a module".format(*version))
    for name in imports:
        importlib.import_module(name)
    # Loading imports modules, whose own registrations must not replace the stored ones.
    for component in [pickle.loads(stored) for stored in pickles]:
        _hcddl.register(*component)


def files_of(modules: list[str]) -> Iterator[tuple[Path, Path]]:
    """What a machine needs to import these modules, each file with its import root."""
    if any(name.startswith(PREFIX) for name in modules):
        modules = modules + [module.__name__ for module in own_modules()]
    for root, path in source_files(modules):
        yield root, path
        if path.name.startswith(PREFIX):
            yield root, path.with_suffix(".pickle")


def store(words: list[str], bundle: Path) -> tuple[str, list[Path]]:
    """Adds the components to the bundle of a study. Returns the interpreter and the files that nodes must have."""
    # A node that measured the cost of `flops="measure"` again would get other virtual times.
    costs = Path(os.environ.get("HCDDL_COSTS") or "hcddl-costs.json").absolute()
    is_needed = any(name in words for _, name, *_ in _hcddl.components())
    modules = [write_module(words, Path(bundle))] if is_needed else []
    files = list(files_of(modules))
    folders = [folder for folder in map(os.path.abspath, sys.path) if is_needed and not is_installed(folder)]
    search_path = list(dict.fromkeys(folders + [str(root) for root, _ in files]))
    _replace(Path(bundle, _MANIFEST), json.dumps([str(costs), search_path, modules]).encode())
    return sys.executable, sorted({path for _, path in files} | ({costs} if costs.is_file() else set()))


def work(bundle: str, root: str, *runs: str) -> int:
    """Registers the stored components and runs `hcddl study-worker`."""
    costs, search_path, modules = json.loads(Path(bundle, _MANIFEST).read_bytes())
    sys.path[:0] = [*(root.rstrip("/") + folder for folder in search_path), os.path.abspath(bundle)]
    os.environ["HCDDL_COSTS"] = root.rstrip("/") + costs
    try:
        for name in modules:
            importlib.import_module(name)
    except (ImportError, FileNotFoundError) as error:
        advice = "install packages on every node; on Ray, send files with --ship and open them by relative paths"
        raise HcddlError(f"cannot load your components: {error}; {advice}") from error
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    return _hcddl.main(["hcddl", "study-worker", bundle, root, *runs])
