"""The Python half of `hcddl flower`; `src/cli/flower.rs` has parsed the arguments."""

from __future__ import annotations

import importlib
import json
import os
import re
import signal
import sys
import traceback
from pathlib import Path
from typing import Any, TextIO

import tomli

from . import flower  # noqa: F401 (checks Flower's version first)
from ._errors import HcddlError
from ._flower_app import AppRun
from ._flower_project import AppError, flat_config, read_toml
from ._flower_run import Settings

_FAILED, _INVALID, _INTERRUPTED = 1, 2, 130
_WORD = re.compile(r"""(?:'[^']*'|"(?:\\.|[^"\\])*"|\S)+""")


def _config(flag: str, text: str) -> dict[str, Any]:
    """Reads Flower's notation. Flower's own parser skips the words that it does not understand."""
    if text.endswith(".toml"):
        return read_toml(Path(text).expanduser())
    try:
        return tomli.loads("\n".join(_WORD.findall(text)))
    except tomli.TOMLDecodeError:
        example = """'rounds=3 name="text"'"""
        raise AppError(f"{flag} {text}: expected distinct KEY=VALUE pairs with quoted strings: {example}") from None


def _prepare(given: dict[str, Any]) -> AppRun:
    for name in filter(None, os.environ.get("HCDDL_PYTHON", "").split(",")):
        importlib.import_module(name.strip())
    run_config: dict[str, Any] = {}
    node_config: dict[str, Any] = {}
    for text in given["run_config"]:
        run_config |= flat_config(_config("--run-config", text), "--run-config")
    for text in given["node_config"]:
        for key, value in _config("--node-config", text).items():
            before = node_config.get(key)
            node_config[key] = before | value if isinstance(before, dict) and isinstance(value, dict) else value
    scenario = given["scenario"] and Path(given["scenario"])
    settings = Settings(scenario, given["sets"], given["seed"], given["num_supernodes"], given["threads"], given["out"])
    return AppRun(given["app"], settings, run_config, node_config)


def _report(run: AppRun, results: TextIO, as_json: bool) -> None:
    for text in run.cluster.warnings:
        print(f"warning: {text}", file=sys.stderr)
    if run.directory:
        print(f"run directory: {run.directory}", file=sys.stderr)
        sys.stdout.flush()
        results.write(Path(run.directory, "summary.json").read_text(encoding="utf-8") if as_json else run.table)


def main(arguments: str) -> int:
    """Runs the app and returns the exit code."""
    given, run = json.loads(arguments), None
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with open(os.dup(1), "w", encoding="utf-8") as results:
        if given["json"]:
            os.dup2(2, 1)
        try:
            run = _prepare(given)
            run.execute()
            return _FAILED if isinstance(run.cluster.ended, dict) else 0
        except KeyboardInterrupt:
            return _INTERRUPTED
        except HcddlError as error:
            # The default scenario is passed as text, and this command has no --resume.
            text = str(error).removeprefix("standard input: ").removesuffix(", or continue its run with --resume")
            print(f"error: {text}", file=sys.stderr)
            return _FAILED if run and run.directory else _INVALID
        except Exception:  # noqa: BLE001 (the app's own)
            traceback.print_exc()
            return _FAILED
        finally:
            if run:
                _report(run, results, given["json"])
