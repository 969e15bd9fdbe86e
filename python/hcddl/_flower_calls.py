"""One call of a ClientApp, as a function of its message, its context and its seed."""

from __future__ import annotations

import contextlib
import dataclasses
import os
import sys
import threading
import traceback
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import Any

from flwr.app import Context, Error, Message, RecordDict
from flwr.common.constant import ErrorCode

from . import _flower_wire as wire

App = Callable[[Message, Context], Message]
_thread = threading.local()


@dataclass(frozen=True)
class Call:
    """The arguments of a call, which never changes them."""

    message: Message
    context: Context
    seed: int
    counts_kernels: bool = False


@dataclass
class Outcome:
    """The reply, the client's next state, and what PyTorch has executed if that was counted."""

    reply: Message
    state: RecordDict
    traceback: str | None = None
    kernels: list[Any] = field(default_factory=list)
    uncounted: set[str] = field(default_factory=set)


# Starts a call, and returns a function that waits for its outcome.
Submit = Callable[[Call], Callable[[], Outcome]]


def in_client() -> bool:
    """Whether this thread is running a ClientApp."""
    return getattr(_thread, "in_client", False)


def survives_fork() -> bool:
    """False once JAX or TensorFlow has started: they wait for threads of their own, which a fork does not copy."""
    jax = sys.modules.get("jax._src.xla_bridge")
    return not (jax and jax.backends_are_initialized()) and "tensorflow" not in sys.modules


@contextlib.contextmanager
def _as_client() -> Iterator[None]:
    # The order of PyTorch's sums depends on its threads, and worker processes have one.
    torch = sys.modules.get("torch")
    with contextlib.ExitStack() as stack:
        if torch and torch.get_num_threads() > 1:
            stack.callback(torch.set_num_threads, torch.get_num_threads())
            torch.set_num_threads(1)
        # Hugging Face's `num_proc` forks, which deadlocks Flower's JAX quickstart. Spawning would run a script again.
        pools = sys.modules.get("multiprocess")
        if pools and not survives_fork() and not hasattr(sys.modules["__main__"], "__file__"):
            pools.set_start_method("spawn", force=True)
        stack.callback(setattr, _thread, "in_client", False)
        _thread.in_client = True
        yield


def execute(app: App, call: Call) -> Outcome:
    """Calls the app. Its exceptions propagate."""
    given = call.context
    configs: dict[str, Any] = {"node_config": dict(given.node_config), "run_config": dict(given.run_config)}
    context = dataclasses.replace(given, state=wire.copy_records(given.state), **configs)
    counter = None
    if call.counts_kernels:
        from ._torch_cost import Counter

        counter = Counter()
    with _as_client(), counter or contextlib.nullcontext():
        reply = app(wire.copy_message(call.message), context)
    if not isinstance(reply, Message):
        raise TypeError(f"the ClientApp returned {type(reply).__name__}; return `Message(content, reply_to=message)`")
    outcome = Outcome(wire.copy_message(reply), wire.copy_records(context.state))
    if counter:
        outcome.kernels, outcome.uncounted = counter.kernels, counter.unknown
    return outcome


def execute_as_supernode(app: App, call: Call) -> Outcome:
    """Calls the app. As in Flower, an exception becomes an error reply and leaves the state as it was."""
    try:
        return execute(app, call)
    except (Exception, SystemExit) as error:  # noqa: BLE001
        reply = Message(Error(ErrorCode.CLIENT_APP_RAISED_EXCEPTION, repr(error)), reply_to=call.message)
        return Outcome(reply, call.context.state, traceback.format_exc())


def cores() -> int:
    """The number of cores that this process may use."""
    return len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1
