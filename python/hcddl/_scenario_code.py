"""Imports the file that a scenario or a named level of a study names under `python`."""

from __future__ import annotations

import contextlib
import importlib.util
import json
import os
import sys
import traceback
from pathlib import Path
from typing import Any

from . import _hcddl
from ._errors import ScenarioError

Components = dict[tuple[str, str], object]

# Each file's text, and what it registered.
_imported: dict[Path, tuple[bytes, Components]] = {}


def modules() -> list[str]:
    return [file.stem for file in _imported]


def is_imported(file: Path) -> bool:
    return Path(file).resolve() in _imported


def import_for_source(path: str, text: str | None) -> None:
    owners: dict[tuple[str, str], Path] = {}
    for file in _named(Path(path), text):
        _import_beside(file, owners)


def _import_beside(file: Path, owners: dict[tuple[str, str], Path]) -> None:
    for key in import_file(file):
        if owners.setdefault(key, file) != file:
            raise _error(file, f"registers `{key[1]}`, as {owners[key]} does", "rename one of them")


def import_for_command(paths: list[Path], sets: list[str]) -> None:
    override = next((one.replace("=", ": ", 1) for one in reversed(sets) if one.startswith("python=")), None)
    owners: dict[tuple[str, str], Path] = {}
    for given in map(Path, paths):
        # A stored run or study below a folder of tests executes no code.
        found = (path for path in given.rglob("*.y*ml") if not path.with_name("provenance.json").exists())
        for scenario in sorted(found) if given.is_dir() else [given]:
            for file in _named(scenario, override):
                _import_beside(file, owners)
                # Local nodes then start as that program, without a launcher of their own.
                if "HCDDL_PROGRAM" in os.environ:
                    pass_to_children(file)


def pass_to_children(file: Path) -> None:
    names = [name.strip() for name in os.environ.get("HCDDL_PYTHON", "").split(",") if name.strip()]
    others = [name for name in names if name != file.stem and Path(name).resolve() != file]
    os.environ["HCDDL_PYTHON"] = ",".join([*others, file.stem])
    os.environ["PYTHONPATH"] = os.pathsep.join(filter(None, [str(file.parent), os.environ.get("PYTHONPATH")]))


def _named(path: Path, text: str | None) -> list[Path]:
    scenario = _read(path, text)
    levels = [level for axis in _maps_in(scenario.get("axes")) for level in _maps_in(axis)]
    if isinstance(of_study := scenario.get("scenario"), str):
        path = path.parent / of_study
        scenario = _read(path, None)
    elif isinstance(of_study, dict):
        scenario = of_study
    files = (keys.get("python") for keys in (scenario, *levels))
    return list(dict.fromkeys((path.parent / file).resolve() for file in files if isinstance(file, str)))


def _maps_in(value: object) -> list[dict[str, Any]]:
    return [below for below in value.values() if isinstance(below, dict)] if isinstance(value, dict) else []


def _read(path: Path, text: str | None) -> dict[str, Any]:
    # The command reports a broken file with its line. A pipe can be read only once.
    with contextlib.suppress(OSError, ValueError):
        if text is None and path.is_file():
            content = path.read_bytes()
            text = content.decode(json.detect_encoding(content))
        if text and isinstance(value := json.loads(_hcddl.yaml_as_json(text)), dict):
            return value
    return {}


def _registered() -> Components:
    return {(kind, name): make for kind, name, make, *_ in _hcddl.components()}


def _error(file: Path, problem: str, next_step: str) -> ScenarioError:
    return ScenarioError(f"python: {file} {problem}; {next_step}", file=str(file), path="python", next_step=next_step)


def _file_of(module: str) -> Path | None:
    file = getattr(sys.modules.get(module), "__file__", None)
    return Path(file).resolve() if file else None


def import_file(file: Path) -> Components:
    """Executes a file again only if it has changed, or another has taken the names of its components."""
    if file.suffix != ".py" or "." in file.stem or not file.is_file():
        raise _error(file, "is not a Python module", "name a file such as my_policy.py, relative to the scenario")
    text = file.read_bytes()
    before = _registered()
    if file in (_file_of(file.stem), _file_of("__main__")):
        known, components = _imported.setdefault(file, (text, {}))
        if known == text and all(before.get(key) is make for key, make in components.items()):
            return components
    elif file.stem in (*sys.modules, *sys.stdlib_module_names) and _file_of(file.stem) not in _imported:
        raise _error(file, f"has the name of the module `{file.stem}`", "rename the file")
    _execute(file, text)
    _imported[file] = text, {key: make for key, make in _registered().items() if before.get(key) is not make}
    return _imported[file][1]


def _execute(file: Path, text: bytes) -> None:
    if sys.path[:1] != [str(file.parent)]:
        sys.path.insert(0, str(file.parent))
    spec = importlib.util.spec_from_file_location(file.stem, file)
    assert spec, "every .py file has a loader"
    module = sys.modules[file.stem] = importlib.util.module_from_spec(spec)
    try:
        # Cached bytecode would miss an edit within the same second.
        exec(compile(text, file, "exec", dont_inherit=True), vars(module))  # noqa: S102
    except Exception as error:
        del sys.modules[file.stem]
        lines = [frame.lineno for frame in traceback.extract_tb(error.__traceback__) if frame.filename == str(file)]
        place = f" in line {lines[-1]}" if lines else ""
        raise _error(file, f"raised {type(error).__name__}{place}: {error}", "correct the file") from error
