"""The simulator's network, devices and faults, driven step by step (`sim/driven/protocol.rs`)."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

import numpy as np

from . import _hcddl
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


class Cluster:
    """A checked scenario. Nothing is written before `start`."""

    def __init__(self, source: tuple[str, str | None], options: dict[str, Any]) -> None:
        self._federation = _hcddl.Federation(source, options)
        self.plan = json.loads(self._federation.receive())
        nodes = list(enumerate(self.plan["nodes"]))
        self.server = next(node for node, fields in nodes if fields["partition"] is None)
        self.workers = [Worker(node, **fields) for node, fields in nodes if node != self.server]
        self.now_ns = 0
        self.ended: Reason | None = None
        self.warnings: dict[str, None] = dict.fromkeys(self.plan["warnings"])
        self._commands: list[dict[str, Any]] = []

    def warn(self, text: str) -> None:
        """Keeps a warning for the end of the run, where Flower's log does not bury it."""
        self.warnings[text] = None

    def start(self) -> None:
        """Creates the run directory."""
        self._federation.send("{}")
        self._federation.receive()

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
        self._federation.send(self._step(until=until_ns))
        report = json.loads(self._federation.receive())
        self.now_ns, self.ended = report["now"], report["ended"]
        self.check_running()
        return list(report["notices"])

    def check_running(self) -> None:
        """Raises `RunEnded` once the run is over."""
        if self.ended is not None:
            raise RunEnded

    def finish(self, model: Mapping[str, np.ndarray]) -> tuple[str, str]:
        """Completes the run directory. Returns its path and the summary as a table."""
        self.ended = self.ended or "Rounds"
        tensors = [(name, list(array.shape)) for name, array in model.items()]
        values = np.concatenate([np.empty(0), *(array.ravel() for array in model.values())], dtype=np.float32)
        text, warnings = self._federation.finish(self._step(end=self.ended), tensors, values)
        self.warnings.update(dict.fromkeys(warnings))
        # Ctrl-C may have come between a step and its report.
        while "dir" not in (answer := json.loads(text)):
            text = self._federation.receive()
        return answer["dir"], answer["table"]

    def _step(self, **fields: Any) -> str:
        commands, self._commands = self._commands, []
        return json.dumps({"commands": commands, **fields})
