"""Sends a run's evaluations to MLflow or Weights & Biases while it trains.

Each tracker reads the run directory from a process of its own. It thus cannot block training, hold the interpreter
lock or draw from the random generators that a learner uses.
"""

from __future__ import annotations

import contextlib
import importlib.util
import json
import os
import signal
import subprocess
import sys
import tempfile
import time
import warnings
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import IO, Any

from ._errors import HcddlError, HcddlWarning
from ._hcddl import run_state

__all__ = ["MLflow", "Tracker", "WandB", "follow", "track"]


class Tracker:
    """The base class of `MLflow` and `WandB`. One object can track any number of runs."""

    def __init__(self, library: str, options: dict[str, Any], timeout: float) -> None:
        if importlib.util.find_spec(library) is None:
            raise HcddlError(f"{type(self).__name__} needs the package `{library}`: pip install {library}")
        if not 0 <= timeout <= 1e6:
            raise HcddlError(f"timeout: expected 0 to 1,000,000 seconds, found {timeout!r}")
        self._timeout = timeout
        self._settings = json.dumps({"library": library, "options": options, "timeout": timeout}, default=_path)


def _path(value: object) -> str:
    if isinstance(value, os.PathLike):
        return str(os.path.abspath(value))
    raise TypeError(f"tracker options must be numbers, text, paths, lists or dictionaries, found {value!r}")


class MLflow(Tracker):
    """Logs the scenario as parameters and every evaluation as metrics.

    Args:
        experiment: Its name; it is created if necessary. Default: MLflow's current experiment.
        tracking_uri: The server or store. Default: MLflow's current one.
        run_name: Default: the scenario's name.
        run_id: An existing run to log into, which you end yourself.
        tags: Tags of the run.
        timeout: Seconds to wait for the upload once training has ended.
    """

    def __init__(
        self,
        experiment: str | None = None,
        *,
        tracking_uri: str | os.PathLike[str] | None = None,
        run_name: str | None = None,
        run_id: str | None = None,
        tags: Mapping[str, str] | None = None,
        timeout: float = 30,
    ) -> None:
        options = {"experiment": experiment, "tracking_uri": tracking_uri, "run_name": run_name, "run_id": run_id}
        super().__init__("mlflow", {**options, "tags": dict(tags or {})}, timeout)


class WandB(Tracker):
    """Logs the scenario as the config and every evaluation as history.

    Args:
        project: The project's name.
        timeout: Seconds to wait for the upload once training has ended.
        options: Further arguments of `wandb.init`, such as `entity`, `name` or `mode="offline"`.
    """

    def __init__(self, project: str | None = None, *, timeout: float = 30, **options: Any) -> None:
        super().__init__("wandb", {"project": project, **options}, timeout)


@contextlib.contextmanager
def track(directory: str | os.PathLike[str], trackers: Tracker | Sequence[Tracker]) -> Iterator[None]:
    """Tracks the run that the `with` block writes to `directory`: a deployment, a Flower app or a resumed run.

    A tracker that has not delivered everything by its timeout issues an `HcddlWarning`.
    """
    chosen = trackers if isinstance(trackers, Sequence) else [trackers]
    if not all(isinstance(tracker, Tracker) for tracker in chosen):
        raise TypeError(f"`trackers`: expected a list of `MLflow(...)` or `WandB(...)`, found {trackers!r}")
    with contextlib.ExitStack() as stack:
        uploads = []
        for tracker in chosen:
            uploads.append(_Upload(tracker, Path(directory).absolute(), stack.enter_context(tempfile.TemporaryFile())))
            stack.callback(uploads[-1].wait)
        try:
            yield
        except BaseException:
            # The exception already says why there is no run.
            for upload in uploads:
                upload.warns = (upload.directory / "plan.yml").exists()
            raise
        finally:
            for upload in uploads:
                upload.finish()


def follow(directory: str | os.PathLike[str], trackers: Tracker | Sequence[Tracker]) -> None:
    """Tracks a run that another process writes, until it ends. Of a finished run, it uploads what is still missing."""
    if not Path(directory, "plan.yml").is_file():
        raise HcddlError(f"`{directory}` has no plan.yml; name the directory of a single run that has started")
    with track(directory, trackers):
        while run_state(directory) == "running":
            time.sleep(0.5)


class _Upload:
    """The process that serves one tracker for one run."""

    def __init__(self, tracker: Tracker, directory: Path, problems: IO[bytes]) -> None:
        self.tracker, self.directory, self.problems, self.deadline = tracker, directory, problems, 0.0
        self.warns = True
        self.process = subprocess.Popen(
            [sys.executable, "-m", "hcddl._tracking", directory],
            stdin=subprocess.PIPE,
            stdout=problems,
            bufsize=0,
            # A tracking URI may hold a password, and every user can read a command line.
            env={**os.environ, "PYTHONPATH": os.pathsep.join(map(str, sys.path)), "HCDDL_TRACKER": tracker._settings},
            # It must outlive Ctrl-C to deliver the last points.
            start_new_session=True,
        )

    def finish(self) -> None:
        self.deadline = time.monotonic() + self.tracker._timeout
        assert self.process.stdin is not None
        # A forked child may hold the pipe open, so closing it is not enough.
        with contextlib.suppress(BrokenPipeError), self.process.stdin as pipe:
            pipe.write(b"\n")

    def wait(self) -> None:
        try:
            if self.process.wait(self.deadline - time.monotonic()) == 0:
                return
            cause = f"exit code {self.process.returncode}"
        except subprocess.TimeoutExpired:
            cause = f"not done after timeout={self.tracker._timeout:g} s"
        finally:
            if self.process.poll() is None:
                os.killpg(self.process.pid, signal.SIGKILL)
                self.process.wait()
        if not self.warns:
            return
        self.problems.seek(0)
        cause = [cause, *self.problems.read().decode(errors="replace").splitlines()][-1]
        warnings.warn(
            f"{type(self.tracker).__name__} has not received the whole run ({cause}); "
            f"`hcddl.trackers.follow({str(self.directory)!r}, ...)` uploads the rest",
            HcddlWarning,
            stacklevel=2,
        )
