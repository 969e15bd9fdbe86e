"""Runs a study as Ray tasks. Nodes get this module by value, so it need not be installed there."""

from __future__ import annotations

import contextlib
import itertools
import os
import secrets
import socket
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import hcddl_archive
import ray
from hcddl_archive import Archive
from ray.util.scheduling_strategies import NodeAffinitySchedulingStrategy

# Bounds the cost of `ray.wait`, which is linear in the number of tasks.
TASKS_MAX = 10_000
LOG_TAIL = 3000

Message = dict[str, Any]


@dataclass
class Job:
    """What all runs of a study share. Paths are those of the submitting machine."""

    session: str
    bundle: Archive
    files: Archive
    launcher: str
    cwd: str


class Worker:
    """An `hcddl study-worker` process. It exits when its socket closes, so it ends with Ray's worker."""

    def __init__(self, job: Job) -> None:
        root = hcddl_archive.unpack(job.files, job.session)
        launcher = hcddl_archive.unpack(job.bundle, job.session) / job.launcher.lstrip("/")
        # pip's `hcddl` is beside the interpreter, even if the environment is not activated.
        path = os.pathsep.join([os.environ.get("PATH", os.defpath), os.path.dirname(sys.executable)])
        ours, theirs = socket.socketpair()
        with ours, theirs, tempfile.NamedTemporaryFile(dir=root.parent) as log:
            self.process = subprocess.Popen(
                ["/bin/sh", launcher, launcher.parent, root],
                cwd=root / job.cwd.lstrip("/"),
                env={**os.environ, "PATH": path, "HCDDL_NODE_PYTHON": sys.executable, "PYTHONUNBUFFERED": "1"},
                stdin=theirs.fileno(),
                stdout=log,
                stderr=log,
            )
            self.channel = ours.makefile("rwb")
            self.log = os.fdopen(os.open(log.name, os.O_RDONLY), errors="replace")

    def run(self, number: int) -> Message:
        line = b""
        with contextlib.suppress(ConnectionError):
            self.channel.write(b"%d\n" % number)
            self.channel.flush()
            line = self.channel.readline()
        code = None if line.endswith(b"\n") else self.process.wait()
        output = self.log.read()
        sys.stderr.write(output)
        if code is None:
            return {"finished": line.decode()}
        if not 0 <= code < 128:
            raise ChildProcessError(f"signal {abs(code) % 128}")
        return {"error": f"a worker on the Ray node {socket.gethostname()} failed:\n{output[-LOG_TAIL:].strip()}"}

    def close(self) -> None:
        self.process.kill()
        self.process.wait()
        self.log.close()
        with contextlib.suppress(ConnectionError):
            self.channel.close()


# A worker serves all tasks of its Ray process, which saves importing PyTorch and loading the data for each.
_workers: dict[str, Worker] = {}


def hcddl_run(job: Job, number: int) -> Message:
    key = job.bundle.key
    if key not in _workers or _workers[key].process.poll() is not None:
        while _workers:
            _workers.popitem()[1].close()
        _workers[key] = Worker(job)
    return _workers[key].run(number)


class Session:
    """Submits the studies of one connection."""

    def __init__(self, is_local: bool) -> None:
        for module in (hcddl_archive, sys.modules[__name__]):
            ray.cloudpickle.register_pickle_by_value(module)  # type: ignore[no-untyped-call]
        self.is_local = is_local
        self.name = secrets.token_hex(8)
        self.task = ray.remote(hcddl_run)
        # A process that has held a GPU must end, or the next run would inherit its device and memory.
        self.gpu_task = ray.remote(max_calls=1)(hcddl_run)
        self.files: Archive | None = None
        self.running: dict[Any, int] = {}

    def study(self, request: Message, is_cancelled: Callable[[], bool]) -> Iterator[Message]:
        cpus, gpus, retries = request["cpus"], request["gpus"], request["retries"]
        nodes = [node["Resources"] for node in _nodes()]
        if not any(node.get("CPU", 0) >= cpus and node.get("GPU", 0) >= gpus for node in nodes):
            problem = f"no Ray node has {cpus} CPU and {gpus:g} GPU for a run"
            if self.is_local:
                yield {"invalid": f"{problem}; lower --cpus-per-run or --gpus-per-run"}
                return
            yield {"warning": f"{problem}; waiting for one to join"}
        job, waiting = ray.put(self._job(request)), iter(request["runs"])
        task = (self.gpu_task if gpus else self.task).options(
            num_cpus=cpus, num_gpus=gpus, max_retries=retries, retry_exceptions=[ChildProcessError]
        )
        while not is_cancelled():
            for number in itertools.islice(waiting, (request["parallel"] or TASKS_MAX) - len(self.running)):
                self.running[task.remote(job, number)] = number
            if not self.running:
                return
            ray.wait(list(self.running), timeout=0.2)
            for ready in ray.wait(list(self.running), num_returns=len(self.running), timeout=0)[0]:
                yield _outcome(ready, self.running.pop(ready), retries)

    def _job(self, request: Message) -> Job:
        cwd, launcher = Path(request["cwd"]), Path(request["launcher"])
        excluded = frozenset({(cwd / request["out"]).resolve()})
        files = [cwd, *(path for name in request["files"] for path in hcddl_archive.walk(cwd / name, excluded))]
        if self.files is None or self.files.key != hcddl_archive.key_of(files):
            self.files = hcddl_archive.pack(files)
        bundle = hcddl_archive.pack(list(launcher.parent.iterdir()))
        return Job(self.name, bundle, self.files, str(launcher), str(cwd))

    def close(self) -> None:
        """Cancels the tasks, and removes the files from the nodes."""
        # Queued tasks go first, or they would take the places of the running ones.
        for task in reversed(self.running):
            ray.cancel(task, force=True)
        if self.is_local:
            hcddl_archive.remove_all(self.name)
        elif self.files:
            remove = ray.remote(num_cpus=0)(hcddl_archive.remove_all)
            places = [NodeAffinitySchedulingStrategy(node["NodeID"], soft=False) for node in _nodes()]
            tasks = [remove.options(scheduling_strategy=place).remote(self.name) for place in places]
            ray.wait(tasks, num_returns=len(tasks) or 1, timeout=20)


def _nodes() -> list[Any]:
    nodes = ray.nodes()  # type: ignore[no-untyped-call]
    return [node for node in nodes if node["Alive"] and node["Resources"].get("CPU")]


def _outcome(task: Any, number: int, retries: int) -> Message:
    errors = ray.exceptions
    try:
        return dict(ray.get(task))
    except (ChildProcessError, errors.WorkerCrashedError, errors.NodeDiedError, errors.OutOfMemoryError) as error:
        cause = getattr(error, "cause", type(error).__name__)
        return {"lost": [number, f"its worker was killed {retries + 1} times ({cause}), perhaps for lack of memory"]}
