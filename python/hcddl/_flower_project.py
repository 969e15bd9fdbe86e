"""Reads a Flower app's directory: `pyproject.toml`, its components and its configuration."""

from __future__ import annotations

import contextlib
import importlib
import re
import sys
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any, TypeVar

import tomli
from flwr.common.config import flatten_dict

from ._errors import HcddlError
from ._own_code import source_files

_T = TypeVar("_T")
_APP = ("tool", "flwr", "app")
_FEDERATIONS = ("tool", "flwr", "federations")


class AppError(HcddlError):
    """The app's files or the options are invalid."""


def read_toml(path: Path) -> dict[str, Any]:
    """The content of a TOML file."""
    try:
        return tomli.loads(path.read_text(encoding="utf-8-sig"))
    except OSError as error:
        raise AppError(f"{path}: {error.strerror}; check the path") from None
    except UnicodeDecodeError:
        raise AppError(f"{path}: is not UTF-8; save it in that encoding") from None
    except tomli.TOMLDecodeError as error:
        raise AppError(f"{path}: is not valid TOML: {error}") from None


def flat_config(config: Mapping[str, Any], place: str) -> dict[str, Any]:
    """A configuration with nested keys joined by dots, as apps see it."""
    try:
        return flatten_dict(dict(config))
    except ValueError as error:
        raise AppError(f"{place}: {error}") from None


class Project:
    """A directory that `flwr run` accepts."""

    def __init__(self, directory: Path) -> None:
        self.directory, self._file = directory.resolve(), directory / "pyproject.toml"
        self._toml = read_toml(self._file)
        self.name = self._get(str, "project", "name") or self.directory.name
        self.version = self._get(str, "project", "version") or ""
        self.publisher = self._get(str, *_APP, "publisher") or ""
        self.references = {kind: self._reference(kind) for kind in ("serverapp", "clientapp")}

    def _get(self, kind: type[_T], *keys: str) -> _T | None:
        value = (self._get(dict, *keys[:-1]) or {}).get(keys[-1]) if keys else self._toml
        if value is not None and not isinstance(value, kind):
            raise AppError(f"{self._file}: `{'.'.join(keys)}` is {value!r}, expected a value of type {kind.__name__}")
        return value

    def _reference(self, kind: str) -> tuple[str, str]:
        text = self._get(str, *_APP, "components", kind)
        if found := re.fullmatch(r"(\w[\w.-]*):([\w.]+)", text or ""):
            return found[1], found[2]
        what = "missing" if text is None else repr(text)
        raise AppError(f'{self._file}: `tool.flwr.app.components.{kind}` is {what}; write "package.module:app"')

    def run_config(self, overrides: Mapping[str, Any]) -> dict[str, Any]:
        """The app's run config with overrides, whose keys must exist."""
        config = flat_config(self._get(dict, *_APP, "config") or {}, f"{self._file}: `tool.flwr.app.config`")
        if unknown := [key for key in overrides if key not in config]:
            known = ", ".join(config) or "no keys"
            raise AppError(f"{self._file}: the run config has no key `{unknown[0]}` to override; it has {known}")
        return config | dict(overrides)

    def num_supernodes(self) -> int | None:
        """The size of the default federation, in apps that define one."""
        keys = (*_FEDERATIONS, self._get(str, *_FEDERATIONS, "default") or "", "options", "num-supernodes")
        count = self._get(int, *keys)
        if count is not None and (count is True or not 0 < count < 2**32):
            raise AppError(f"{self._file}: `{'.'.join(keys)}` is {count}, expected a positive number")
        return count

    @contextlib.contextmanager
    def importable(self) -> Iterator[None]:
        """Imports the app afresh for one run: apps cache partitions in globals, and many share a package name."""
        packages = {module.partition(".")[0] for module, _ in self.references.values()}

        def unload() -> dict[str, Any]:
            return {name: sys.modules.pop(name) for name in list(sys.modules) if self._owns(name, packages)}

        # PyTorch can be seeded only once it is imported, and an app may build its model on import.
        is_listed = any(re.match(r"torch\b", str(one)) for one in self._get(list, "project", "dependencies") or [])
        if is_listed or any(re.search(rb"(?m)^\s*(import|from) torch\b", path.read_bytes()) for path in self.sources()):
            with contextlib.suppress(ImportError):
                importlib.import_module("torch")
        before = unload()
        sys.path.insert(0, str(self.directory))
        importlib.invalidate_caches()
        try:
            yield
        finally:
            sys.path.remove(str(self.directory))
            unload()
            sys.modules.update(before)

    def sources(self) -> list[Path]:
        """The files that decide what the app does."""
        modules = [module for module, _ in self.references.values()]
        return [self._file, *(path for _, path in source_files(modules, self.directory))]

    def _owns(self, module: str, packages: set[str]) -> bool:
        package, file = module.partition(".")[0], str(getattr(sys.modules[module], "__dict__", {}).get("__file__"))
        is_inside = file.startswith((f"{self.directory}/{package}.py", f"{self.directory}/{package}/"))
        return package in packages or (is_inside and package not in ("flwr", "hcddl"))

    def load(self, kind: str, expected: type[_T]) -> _T:
        """Imports the `serverapp` or the `clientapp`."""
        module, attributes = self.references[kind]
        place = f"{self._file}: the {kind} `{module}:{attributes}`"
        try:
            found: Any = importlib.import_module(module)
        except ModuleNotFoundError as error:
            advice = f"check the name, and install the app's dependencies for {sys.executable}"
            raise AppError(f"{place} cannot be imported: {error}; {advice}") from error
        for attribute in attributes.split("."):
            found = getattr(found, attribute, None)
        if not isinstance(found, expected):
            what = "does not exist" if found is None else f"is a {type(found).__name__}"
            raise AppError(f"{place} {what}; name a {expected.__name__}")
        return found
