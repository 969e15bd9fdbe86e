"""The supported versions of Flower, and all that differs between them."""

from __future__ import annotations

import contextlib
import importlib
import inspect
import warnings
from typing import TYPE_CHECKING, Any
from unittest.mock import patch

import flwr

from ._errors import HcddlWarning

__all__ = ["Run", "RunNotRunningException", "check", "identity", "message_unavailable", "recorddict_compat"]

OLDEST, NEWEST_TESTED = (1, 27), (1, 42)


def check(version: str) -> None:
    """Refuses a Flower that is too old, and warns of an untested one."""
    found = tuple(int(part) for part in version.split(".")[:2])
    advice = "`pip install 'flwr~={}.{}.0'` installs a supported one".format(*NEWEST_TESTED)
    if found < OLDEST:
        raise ImportError(f"Flower {version} is too old for hcddl; {advice}")
    if found > NEWEST_TESTED:
        warnings.warn(f"hcddl has not been tested with Flower {version}; {advice}", HcddlWarning, stacklevel=2)


def _moved(name: str, former: str) -> Any:
    try:
        return importlib.import_module(name)
    except ModuleNotFoundError:
        return importlib.import_module(former)


# Before a missing name can fail with a less helpful error.
check(flwr.__version__)

if TYPE_CHECKING:
    from flwr.app import Message
    from flwr.compat.common import recorddict_compat
    from flwr.supercore.run import Run, RunNotRunningException
else:
    recorddict_compat = _moved("flwr.compat.common.recorddict_compat", "flwr.common.recorddict_compat")
    _runs = _moved("flwr.supercore.run", "flwr.common.typing")
    Run, RunNotRunningException = _runs.Run, _runs.RunNotRunningException


def identity(run_id: int) -> contextlib.AbstractContextManager[Any]:
    """In newer versions, `Message` takes its sender from process-wide state."""
    from flwr.common.constant import SUPERLINK_NODE_ID

    try:
        from flwr.supercore.task_identity import TaskIdentity
    except ModuleNotFoundError:
        return contextlib.nullcontext()
    return patch.multiple(TaskIdentity, _task_id=1, _run_id=run_id, _node_id=SUPERLINK_NODE_ID)


def message_unavailable(message_id: str, run_id: int) -> Message:
    """Flower's reply to a message that has expired or never existed."""
    from flwr.server.superlink.linkstate.utils import create_message_error_unavailable_ins_message as create

    return create(message_id, **({"run_id": run_id} if "run_id" in inspect.signature(create).parameters else {}))
