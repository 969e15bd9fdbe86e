"""`hcddl deploy run` as a function."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from ._commands import (
    Source,
    _changes,
    _named,
    _seed_of_script,
    _source,
    _store_state_dicts,
    _unsigned,
    command,
    report_failure,
)
from ._engines import _strings
from ._errors import HcddlError, speaking_of_arguments
from ._node_process import forget_exception, raise_exception
from ._results import Run
from .trackers import Tracker, track


def deploy(
    scenario: Source | None = None,
    *,
    out: str | os.PathLike[str],
    inventory: str | os.PathLike[str] | None = None,
    local: bool = False,
    emulate: bool = False,
    resume: bool = False,
    set: Mapping[str, Any] | None = None,
    seed: int | None = None,
    policy: Any = None,
    aggregator: Any = None,
    model: Any = None,
    dataset: Any = None,
    learner: Any = None,
    python: str | None = None,
    requirements: str | os.PathLike[str] | None = None,
    wheels: Sequence[str | os.PathLike[str]] = (),
    ship: Sequence[str | os.PathLike[str]] = (),
    detach: bool = False,
    tensorboard: bool = False,
    trackers: Tracker | Sequence[Tracker] = (),
    check: bool = False,
) -> Run:
    """Trains on real machines, like `hcddl deploy run`. The arguments that are not listed are those of `simulate`.

    Components that a script or notebook defines are pickled and sent to every host, with the data that they hold.

    Args:
        out: A new directory for the run, which is needed to stop, fetch or resume it.
        inventory: An Ansible inventory, or hosts separated by commas.
        local: Instead of `inventory`, run every node as a process on this machine. Your code then has this working directory,
            and its exceptions are raised here.
        emulate: Add the scenario's latency, bandwidth and device speeds to those of the hosts.
        resume: Restart the stopped deployment in `out`, without a scenario.
        python: The hosts' interpreter.
        requirements: A pip requirements file, from which each host gets a virtual environment.
        wheels: Wheels or folders of them: hcddl for another architecture, or requirements.
        ship: Further files and folders to put beside your modules.
        detach: Return once the run has started, and leave it running.
    """
    if resume != (scenario is None):
        raise TypeError("pass either a `scenario` or `resume=True`")
    if not resume and local == (inventory is not None):
        raise TypeError("pass either an `inventory` or `local=True`")
    values = {
        "resume" if resume else "out": out,
        "inventory": inventory,
        "python": python,
        "requirements": requirements,
    }
    flags = [f"--{flag}={os.fspath(value)}" for flag, value in values.items() if value is not None]
    switches = {"local": local, "emulate": emulate, "detach": detach, "tensorboard": tensorboard}
    flags += [f"--{flag}" for flag, is_set in switches.items() if is_set]
    path, text = ("", None) if scenario is None else _source(_store_state_dicts(scenario, Path(out)))
    is_new = not Path(out, "plan.yml").exists()
    with contextlib.ExitStack() as stack, speaking_of_arguments():
        changes = _store_state_dicts(dict(set or {}), Path(out))
        changes |= _named(stack, policies=policy, folds=aggregator, models=model, data=dataset, learners=learner)
        if seed is None and not resume:
            seed = _seed_of_script((path, text), changes, learner)
        flags += [f"--seed={_unsigned('seed', seed)}"] if seed is not None else []
        for flag, items in ("set", _changes(changes)), ("wheel", _strings(wheels)), ("ship", _strings(ship)):
            flags += [f"--{flag}={item}" for item in items]
        if trackers and (is_new or resume):
            stack.enter_context(track(out, trackers))
        forget_exception(Path(out))
        try:
            command("deploy", "run", "--quiet", *flags, *(["--", path] if path else []), text=text)
        except HcddlError:
            raise_exception(Path(out))
            # Training that failed has a summary with its cause.
            if not (is_new and Path(out, "summary.json").is_file() and isinstance(Run(out).summary.reason, dict)):
                raise
    raise_exception(Path(out))
    run = Run(out)
    if not detach:
        report_failure(run, check)
    return run
