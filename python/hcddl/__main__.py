"""The command `hcddl`, with what Python adds: modules named in `HCDDL_PYTHON` (`my_policies,my_models`) are imported first."""

from __future__ import annotations

import contextlib
import importlib
import os
import signal
import sys
from pathlib import Path

from . import _device_modules, _hcddl, _node_process, _scenario_code
from ._errors import ScenarioError


def main() -> int:
    """Does what the command line says and returns the exit code."""
    # Processes of a deployed run are started as this program, not as the interpreter; after `python -m hcddl` as the command that
    # was installed beside that.
    commands = [sys.argv[0], os.path.join(os.path.dirname(sys.executable), "hcddl")]
    command = next((one for one in commands if one and os.access(one, os.X_OK)), None)
    if command:
        os.environ.setdefault("HCDDL_PROGRAM", os.path.abspath(command))
    sys.path.insert(0, os.getcwd())
    # These processes work in folders of their own, and find modules where this one does.
    places = [os.getcwd(), *filter(None, os.environ.get("PYTHONPATH", "").split(os.pathsep))]
    os.environ["PYTHONPATH"] = os.pathsep.join(dict.fromkeys(map(os.path.abspath, places)))
    # Last, so that a host with `hcddl_program` keeps the modules that were installed on it.
    sys.path.extend(filter(None, [os.environ.get("HCDDL_SHIPPED")]))
    return _run()


def _import(name: str) -> None:
    if not name.endswith(".py"):
        importlib.import_module(name)
        return
    file = Path(name).resolve()
    _scenario_code.import_file(file)
    _scenario_code.pass_to_children(file)


def _run() -> int:
    """Runs the command once the path is set. The launchers of a deployment start here."""
    os.environ["HCDDL_INTERPRETER"] = sys.executable
    command = sys.argv[1] if sys.argv[1:] else ""
    arguments = sys.argv[1:]
    if command not in ("agent", "remote", "node", "rehearse", "survey"):
        os.environ[_node_process.WORKDIR] = os.getcwd()
    if _device_modules.named():
        _node_process.prepare(arguments)
    # A supervisor runs no component, and a small device has no memory for further copies of PyTorch.
    for name in [] if command in ("agent", "remote") else _device_modules.named():
        try:
            # A controller parses the output of these commands.
            with contextlib.redirect_stdout(sys.stderr if command in ("--version", "survey") else sys.stdout):
                _import(name)
        except (ImportError, ScenarioError) as error:
            print(f"error: HCDDL_PYTHON names `{name}`, which cannot be imported: {error}", file=sys.stderr)
            return 2
    # Python would only take note of Ctrl-C, and look at that when the program has ended.
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    return _hcddl.main(["hcddl", *arguments])


if __name__ == "__main__":
    sys.exit(main())
