"""The command `hcddl`. It stands outside the package, whose import would cost a small device NumPy's and Arrow's memory."""

import importlib.machinery
import importlib.util
import os
import re
import signal
import sys

_PACKAGE = os.path.join(os.path.dirname(os.path.dirname(__file__)), "hcddl")


def _names_algorithm(run: str) -> bool:
    try:
        with open(os.path.join(run, "scenario.yml"), encoding="utf-8") as file:
            words = set(re.findall(r"\w+", file.read()))
    except (OSError, ValueError):
        return False
    return any(name[:-3] in words for name in os.listdir(os.path.join(_PACKAGE, "algorithms")))


def _is_native(command: str = "", *arguments: str) -> bool:
    if os.environ.get("HCDDL_PYTHON"):
        return False
    if command == "node":
        return not any(map(_names_algorithm, arguments))
    return command in ("--version", "-V", "agent", "remote")


def main() -> int:
    """Does what the command line says and returns the exit code."""
    spec = importlib.machinery.PathFinder.find_spec("hcddl._hcddl", [_PACKAGE])
    if not (spec and spec.loader and _is_native(*sys.argv[1:])):
        from hcddl.__main__ import main as whole

        return whole()
    os.environ.setdefault("HCDDL_PROGRAM", os.path.abspath(sys.argv[0]))
    os.environ["HCDDL_INTERPRETER"] = sys.executable
    module = sys.modules[spec.name] = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    return int(module.native_main(["hcddl", *sys.argv[1:]]))
