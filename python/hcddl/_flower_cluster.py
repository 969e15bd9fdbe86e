"""The simulator's network, devices and faults, driven step by step (`sim/driven/protocol.rs`)."""

from __future__ import annotations

import json
import time
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Protocol

import numpy as np

from ._flower_version import RunNotRunningException

Reason = str | dict[str, str]
_NEVER_NS = 2**63


class RunEnded(RunNotRunningException):
    """Unwinds the ServerApp when the scenario ends the run. As in Flower, `except Exception` does not catch it."""


@dataclass(frozen=True)
class Worker:
    """A worker of the scenario."""

    node: int
    name: str
    partition: int
    joins_later: bool
    has_step_time: bool


class Link(Protocol):
    """One end of the connection between an app and the simulator."""

    def send(self, message: Any) -> None: ...

    def receive(self) -> Any: ...


class Cluster:
    """A checked scenario. Nothing is written before `start`."""

    def __init__(self, plan: str, link: Link) -> None:
        self._link, self.plan, self.origin_s = link, json.loads(plan), time.time()
        nodes = list(enumerate(self.plan["nodes"]))
        self.server = next(node for node, fields in nodes if fields["partition"] is None)
        self.workers = [Worker(node, **fields) for node, fields in nodes if node != self.server]
        self.now_ns = 0
        self.ended: Reason | None = None
        self.warnings: dict[str, None] = {}
        self.is_finished = False
        self._commands: list[dict[str, Any]] = []

    def warn(self, text: str) -> None:
        """Keeps a warning for the end of the run, where Flower's log does not bury it."""
        self.warnings[text] = None

    def start(self, description: str) -> None:
        """Lets the run begin."""
        self._link.send(description)
        self._link.receive()

    def duration_ns(self, job: dict[str, Any]) -> int:
        """How long a job would take if it began now."""
        self._link.send(self._step(quote=job))
        return int(json.loads(self._link.receive())["duration"])

    def after(self, seconds: float) -> int:
        """The virtual time that lies so far ahead."""
        return min(self.now_ns + round(min(max(seconds, 0) * 1e9, _NEVER_NS)), _NEVER_NS)

    def command(self, name: str, arguments: Any) -> None:
        """Does something at the present virtual time."""
        self._commands.append({name: arguments})

    def send(self, number: int, sender: int, receiver: int, label: str, size_bytes: int) -> None:
        """Starts a transfer."""
        self.command("send", {"id": number, "from": sender, "to": receiver, "label": label, "bytes": size_bytes})

    def advance(self, until_ns: int | None) -> list[dict[str, Any]]:
        """Lets virtual time pass until something happens, and returns the notices."""
        self.check_running()
        self._link.send(self._step(until=until_ns))
        report = json.loads(self._link.receive())
        self.now_ns, self.ended = report["now"], report["ended"]
        self.check_running()
        return list(report["notices"])

    def check_running(self) -> None:
        """Raises `RunEnded` once the run is over."""
        if self.ended is not None:
            raise RunEnded

    def finish(self, model: Mapping[str, np.ndarray]) -> None:
        """Ends the run with this model."""
        self.ended = self.ended or "Rounds"
        tensors = [(name, list(array.shape)) for name, array in model.items()]
        values = np.concatenate([np.empty(0), *(array.ravel() for array in model.values())], dtype=np.float32)
        self._link.send(self._step(end=self.ended))
        self._link.send((tensors, values, list(self.warnings)))
        self.is_finished = True

    def _step(self, **fields: Any) -> str:
        commands, self._commands = self._commands, []
        return json.dumps({"commands": commands, **fields})
