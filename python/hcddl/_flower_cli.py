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

from . import _commands, _hcddl, flower  # noqa: F401 (checks Flower's version first)
from ._errors import HcddlError
from ._flower_app import AppRun
from ._flower_program import OnThisThread, with_app
from ._flower_project import AppError, flat_config, read_toml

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


def _run(given: dict[str, Any], runner: OnThisThread) -> None:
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
    maps = {"run_config": run_config, "node_config": node_config}
    file = given["scenario"] and Path(given["scenario"])
    scenario, changes = with_app(file, given["sets"], given["app"], given["num_supernodes"], **maps)
    fixed = {"timing_only": False, "timeline": True, "tensorboard": False, "on_round": None, "progress": False}
    runner(_commands._source(scenario), given | fixed | {"sets": given["sets"] + _commands._changes(changes)}, None)


def _report(directory: Path, warnings: list[str], results: TextIO, as_json: bool) -> bool:
    """Returns whether the run has failed."""
    for text in warnings:
        print(f"warning: {text}", file=sys.stderr)
    print(f"run directory: {directory}", file=sys.stderr)
    sys.stdout.flush()
    summary = Path(directory, "summary.json").read_text(encoding="utf-8")
    results.write(summary if as_json else _hcddl.summary_table(summary))
    return isinstance(json.loads(summary)["reason"], dict)


def main(arguments: str) -> int:
    """Runs the app and returns the exit code."""
    given, code = json.loads(arguments), 0
    runner = OnThisThread(lambda cluster, threads: AppRun(cluster, threads).execute())
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with open(os.dup(1), "w", encoding="utf-8") as results:
        if given["json"]:
            os.dup2(2, 1)
        try:
            _run(given, runner)
        except KeyboardInterrupt:
            code = _INTERRUPTED
        except HcddlError as error:
            # The default scenario is passed as text, and this command has no --resume.
            text = str(error).removeprefix("standard input: ").removesuffix(", or continue its run with --resume")
            print(f"error: {text}", file=sys.stderr)
            code = _FAILED if runner.result else _INVALID
        except Exception:  # noqa: BLE001 (the app's own)
            traceback.print_exc()
            code = _FAILED
        finally:
            has_failed = runner.result and _report(*runner.result, results, given["json"])
    return code or (_FAILED if has_failed else 0)
