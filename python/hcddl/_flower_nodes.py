"""The clients' side of every exchange. Like a SuperNode, each handles one message at a time, in order."""

from __future__ import annotations

import dataclasses
import functools
import itertools
import json
import logging
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field

from flwr.app import Context, Message, RecordDict

from . import _flower_costs as costs
from . import _flower_wire as wire
from ._flower_calls import Call, Outcome, Submit, too_early
from ._flower_cluster import Cluster, Worker
from ._jobs import seed_of
from ._work import Work

# Sets the id of a reply apart from that of its instruction.
_REPLY_BIT = 1 << 64


@dataclass
class _Task:
    number: int
    call: Call
    outcome: Callable[[], Outcome] | None = None


@dataclass
class _Node:
    worker: Worker
    context: Context
    crashes_ns: list[int]
    calls: int = 0
    examples: int = 0
    underway: dict[int, _Task] = field(default_factory=dict)
    inbox: deque[_Task] = field(default_factory=deque)
    running: tuple[int, Outcome] | None = None
    replies: dict[int, Message] = field(default_factory=dict)


class SuperNodes:
    """All clients of a run, by the simulator's node numbers."""

    def __init__(self, cluster: Cluster, contexts: list[Context], submit: Submit, seed: int) -> None:
        self._cluster, self._submit, self._seed = cluster, submit, seed
        # The message types whose calls read the clock, and so cannot start before their time.
        self._timed: set[str] = set()
        self._nodes = {worker.node: _Node(worker, contexts[worker.partition], []) for worker in cluster.workers}
        for event in cluster.plan["faults"]:
            if isinstance(event["fault"], dict) and "Crash" in event["fault"]:
                self._nodes[event["fault"]["Crash"]].crashes_ns.append(event["at"])
        self.ids = {number: node.context.node_id for number, node in self._nodes.items()}
        self.by_id = {node_id: number for number, node_id in self.ids.items()}
        self._awaited: dict[int, _Node] = {}
        self.succeeded: set[str] = set()
        self.exceptions: dict[str, list[str]] = {}

    def call_for(self, message: Message) -> Call:
        """The receiver's next call."""
        node = self._nodes[self.by_id[message.metadata.dst_node_id]]
        node.calls += 1
        return Call(message, node.context, seed_of(self._seed, node.worker.partition, node.calls))

    def send(self, receiver: int, number: int, message: Message) -> None:
        """Starts the transfer of an instruction."""
        node, task = self._nodes[receiver], _Task(number, self.call_for(message))
        # An idle client's state is known already. Starting the real work now lets all clients compute at once.
        if not (node.underway or node.inbox or node.running or message.metadata.message_type in self._timed):
            self._start(node, task, too_early)
        node.underway[number], self._awaited[number] = task, node
        label = message.metadata.message_type
        self._cluster.send(number, self._cluster.server, receiver, label, wire.size_bytes(message))

    def received(self, receiver: int, number: int) -> None:
        """An instruction has arrived, perhaps for the second time."""
        node = self._nodes[receiver]
        if task := node.underway.pop(number, None):
            node.inbox.append(task)
            self._compute_next(node)

    def computed(self, sender: int) -> None:
        """A client has done its work, and now takes the sleep that its call asked for."""
        running = self._nodes[sender].running
        if running and (sleep_s := running[1].work.sleep_s):
            self._cluster.command(
                "sleep", {"node": sender, "duration": self._cluster.after(sleep_s) - self._cluster.now_ns}
            )
        else:
            self.finished(sender)

    def finished(self, sender: int) -> None:
        """A call has ended in virtual time: its state counts from now on, and its reply leaves."""
        node = self._nodes[sender]
        assert node.running
        (number, outcome), node.running = node.running, None
        node.context = dataclasses.replace(node.context, state=outcome.state)
        reply = outcome.reply
        wire.set_id(reply, number | _REPLY_BIT)
        self._note(node, outcome)
        if number in self._awaited:
            node.replies[number] = reply
        self._cluster.send(number, sender, self._cluster.server, "reply", wire.size_bytes(reply))
        self._compute_next(node)

    def stopped(self, number: int) -> None:
        """A client has lost its work. After a crash it has lost its state too."""
        node, now_ns = self._nodes[number], self._cluster.now_ns
        node.inbox.clear()
        node.running = None
        if node.crashes_ns and node.crashes_ns[0] <= now_ns:
            node.crashes_ns = [at_ns for at_ns in node.crashes_ns if at_ns > now_ns]
            node.context = dataclasses.replace(node.context, state=RecordDict())

    def close(self, number: int) -> Message | None:
        """Ends an exchange and returns its reply, if that was sent. A call that has not begun never does."""
        if node := self._awaited.pop(number, None):
            node.underway.pop(number, None)
            return node.replies.pop(number, None)
        return None

    def _start(self, node: _Node, task: _Task, time_after: Callable[[Work], int]) -> Callable[[], Outcome]:
        counts = not (node.worker.has_step_time and wire.is_training(task.call.message))
        task.call = dataclasses.replace(
            task.call,
            context=node.context,
            counts_kernels=counts,
            time_after=time_after,
            origin_s=self._cluster.origin_s,
        )
        task.outcome = self._submit(task.call)
        return task.outcome

    def _outcome(self, node: _Node, task: _Task) -> Outcome:
        if task.outcome and task.call.context is node.context:
            if not (outcome := task.outcome()).is_early:
                return outcome
            self._timed.add(task.call.message.metadata.message_type)
        return self._start(node, task, self._timer(node, task))()

    def _timer(self, node: _Node, task: _Task) -> Callable[[Work], int]:
        """The clock of a call that begins now. A `step_time` passes after its first reading."""
        message, readings = task.call.message, itertools.count()
        quote = functools.lru_cache(1)(lambda job: self._cluster.duration_ns(json.loads(job)))

        def time_after(work: Work) -> int:
            awake = dataclasses.replace(work, sleep_s=0)
            job = costs.computation(task.number, node.worker, message, awake, wire.is_training(message), node.examples)
            return self._cluster.after(work.sleep_s) + (quote(json.dumps(job)) if next(readings) or work.calls else 0)

        return time_after

    def _compute_next(self, node: _Node) -> None:
        while node.inbox and not node.running:
            task = node.inbox.popleft()
            if task.number in self._awaited:
                node.running = task.number, (outcome := self._outcome(node, task))
                job = costs.of_outcome(self._cluster, task.number, node.worker, task.call.message, outcome)
                node.examples = job["samples"] if job["trains"] else node.examples
                self._cluster.command("compute", job)

    def _note(self, node: _Node, outcome: Outcome) -> None:
        kind, name = outcome.reply.metadata.message_type, node.worker.name
        if outcome.is_unrepeatable:
            self._cluster.warn(
                f"each process repeated the first `{kind}` call to fill the app's caches, and their results differ; "
                "seed every generator and keep state in `Context.state`, or use one process with `--threads 1`"
            )
        if outcome.traceback is None:
            self.succeeded.add(kind)
            return
        if kind not in self.exceptions:
            logging.getLogger("flwr").error("The ClientApp of %s raised an exception:\n%s", name, outcome.traceback)
        self.exceptions.setdefault(kind, []).append(f"{name}: {outcome.reply.error.reason}")
