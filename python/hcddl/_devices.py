"""Answers the controller of a deployment (`app/deploy/programs/python.rs`): what hosts need to run Python components."""

from __future__ import annotations

import importlib.metadata
import json
import os
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any
from urllib.parse import unquote, urlsplit

from . import _device_files as files
from . import _device_modules, _device_scripts, _hcddl, _shipping
from ._errors import HcddlError


def answer(function: str, arguments: str) -> str:
    """Calls a function of this module. Its keyword arguments and its result are JSON."""
    functions: dict[str, Callable[..., Any]] = {
        "installation": installation,
        "modules": _device_modules.needed,
        "local_launcher": local_launcher,
        "setup": setup,
    }
    return json.dumps(functions[function](**json.loads(arguments)))


def _origin() -> str | None:
    """The path or git URL that pip installed this package from (PEP 610)."""
    try:
        record = json.loads(importlib.metadata.distribution("hcddl").read_text("direct_url.json") or "")
    except (importlib.metadata.PackageNotFoundError, ValueError):
        return None
    if "vcs_info" in record:
        return f"{record['url']}#{record['vcs_info']['commit_id']}"
    url = urlsplit(record["url"])
    return unquote(url.path) if url.scheme == "file" else None


def installation() -> dict[str, str | None]:
    """The package's folder, and its source code if pip built it."""
    origin = _origin()
    return {"package": str(files.PACKAGE), "source": origin if origin and not origin.endswith(".whl") else None}


def local_launcher(modules: list[str]) -> str:
    """Writes a command that starts hcddl in this interpreter, and returns its path."""
    script = _device_scripts.local(
        cache=str(Path.home() / ".hcddl" / _device_scripts.CACHE),
        python=sys.executable,
        folder=os.getcwd(),
        path=os.pathsep.join(map(os.path.abspath, sys.path)),
        modules=",".join(modules),
    )
    done = subprocess.run(["sh", "-c", script], capture_output=True, text=True, check=False)
    if done.returncode:
        raise HcddlError(f"cannot write the launcher of local nodes: {done.stderr.strip()}")
    return done.stdout.strip()


def setup(modules: list[str], options: dict[str, Any], host: dict[str, Any], scratch: str) -> dict[str, Any]:
    """The archives to push to a host, and the script that installs them."""
    if host["program"]:
        # Its own installation provides the script's components, perhaps for another version of Python.
        modules = [name for name in modules if not name.startswith(_shipping.PREFIX)]
    cache, architecture = f"{host['base']}/{_device_scripts.CACHE}", host["architecture"]
    pushed: list[tuple[str, str]] = []

    def pack(name: str, contents: Callable[[], files.Contents]) -> str:
        archive = files.archive(Path(scratch) / name, contents)
        if archive is None:
            return ""
        pushed.append((str(archive), f"{cache}/{archive.name}"))
        return archive.stem

    code = pack(f"code-{len(modules)}", lambda: _device_modules.sources(modules, options["files"]))
    common = {"cache": cache, "code": code, "modules": ",".join(modules)}
    if host["program"]:
        return {"files": pushed, "script": _device_scripts.installed(program=host["program"], **common)}
    wheels = files.wheels(options["wheels"], architecture)
    script = _device_scripts.shipped(
        python=options["interpreter"] or (sys.executable if host["is_local"] else ""),
        requirements=pack(f"requirements-{architecture}", lambda: files.requirements(options["requirements"], wheels)),
        package=pack(f"package-{architecture}", lambda: files.package(architecture, wheels, _origin())),
        missing=_missing_package(architecture),
        **common,
    )
    return {"files": pushed, "script": script}


def _missing_package(architecture: str) -> str:
    if architecture in ("x86_64", "aarch64"):
        return f"pass the {architecture} wheel of hcddl {_hcddl.version()} with --wheel"
    return f"releases have no wheel for {architecture}; use a 64-bit system, or build one and pass it with --wheel"
