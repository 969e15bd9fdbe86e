"""Where the user's code works in a deployed node, and how its exception gets back to `hcddl.deploy(local=True)`."""

from __future__ import annotations

import contextlib
import os
import pickle
import sys
import traceback
from pathlib import Path
from typing import Any

from ._jobs import WorkerError, _portable

# The controller's working directory. Only the nodes on its own machine have this variable.
WORKDIR = "HCDDL_WORKDIR"
_EXCEPTION = ".exception.pickle"


def prepare(arguments: list[str]) -> None:
    """Runs before the user's modules are imported, in any command of a host."""
    folder = os.environ.get(WORKDIR)
    if folder and arguments[:1] == ["rehearse"]:
        os.chdir(folder)
    if len(arguments) != 3 or arguments[0] != "node" or not Path(arguments[1], "deployment.json").is_file():
        return
    run = Path(arguments[1]).absolute()
    arguments[1] = str(run)
    if folder:
        _keep_exception(run, arguments[2])
    elif run.parent.name == "runs":
        # The run's own directory is removed at the end. `HostRecord::files_dir` names this one.
        folder = str(run.parents[1] / "files" / run.name)
        os.makedirs(folder, 0o700, exist_ok=True)
    os.chdir(folder or ".")


def _keep_exception(run: Path, node: str) -> None:
    out, show = next((above.parent for above in run.parents if above.name == "local"), run), sys.excepthook

    def keep(kind: type[BaseException], error: BaseException, frames: Any) -> None:
        text = f"in the node `{node}`:\n" + "".join(traceback.format_exception(kind, error, frames))
        # The first one is the cause of the others.
        with contextlib.suppress(OSError), open(out / _EXCEPTION, "xb") as file:
            file.write(pickle.dumps((text, _pickled(error))))
        show(kind, error, frames)

    if (out / "deploy.json").is_file():
        sys.excepthook = keep


def _pickled(error: BaseException) -> bytes:
    try:
        # It knows the classes of the script, which came to this node in the same way.
        return bytes(sys.modules["cloudpickle"].dumps(error))
    except Exception:  # noqa: BLE001 (pickling runs user code)
        return pickle.dumps(_portable(error))


def forget_exception(out: Path) -> None:
    """A stored run must execute no code, so only what this call's nodes write is ever read."""
    if (out / _EXCEPTION).is_file():
        (out / _EXCEPTION).unlink()


def raise_exception(out: Path) -> None:
    if not (out / _EXCEPTION).is_file():
        return
    text, pickled = pickle.loads((out / _EXCEPTION).read_bytes())
    forget_exception(out)
    try:
        error = pickle.loads(pickled)
    except Exception:  # noqa: BLE001 (pickling runs user code)
        error = RuntimeError("your code raised the exception above")
    raise error from WorkerError(text)
