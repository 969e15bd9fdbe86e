"""Flower's `Grid` on virtual time: the server's side of every exchange."""

from __future__ import annotations

import heapq
import itertools
import threading
from collections.abc import Iterable
from dataclasses import dataclass

from flwr.app import Message, Metadata, RecordDict
from flwr.common.constant import SUPERLINK_NODE_ID
from flwr.server.superlink.linkstate import utils as errors
from flwr.serverapp import Grid

from . import _flower_wire as wire
from ._errors import HcddlError
from ._flower_cluster import Cluster, RunEnded
from ._flower_nodes import SuperNodes
from ._flower_rounds import Rounds
from ._flower_version import Run, message_unavailable

# A busy loop takes real time in Flower. Here, every so many calls at one virtual moment count as a short wait.
_BUSY_CALLS, _BUSY_WAIT_S = 100, 0.1
_IDLE_WAITS_MAX = 100_000


@dataclass
class _Exchange:
    """An instruction whose reply the app has not pulled yet."""

    metadata: Metadata
    node: int
    base_version: int
    trains: bool
    reply: Message | None = None
    arrival: int = 0


class VirtualGrid(Grid):
    """Virtual time passes only while the ServerApp waits here."""

    def __init__(self, cluster: Cluster, nodes: SuperNodes, rounds: Rounds, run: Run) -> None:
        self.cluster, self.nodes, self.rounds, self._run = cluster, nodes, rounds, run
        self._online = {worker.node for worker in cluster.workers if not worker.joins_later}
        self._listed: list[int] = []
        self._numbers, self._arrivals, self._active_ns = itertools.count(1), 0, 0
        self._polled: set[str] = set()
        self._exchanges: dict[int, _Exchange] = {}
        self._unpulled: dict[str, int] = {}
        self._expiries: list[tuple[int, int]] = []
        self._busy_calls = self._idle_waits = 0
        self._thread, self._lock = threading.current_thread(), threading.RLock()

    def set_run(self, run: Run) -> None:
        self._run = run

    @property
    def run(self) -> Run:
        return self._run

    def create_message(
        self, content: RecordDict, message_type: str, dst_node_id: int, group_id: str, ttl: float | None = None
    ) -> Message:
        return Message(content, dst_node_id, message_type, ttl=ttl, group_id=group_id)

    def get_node_ids(self) -> list[int]:
        self.cluster.check_running()
        # The legacy client manager also asks from a thread on a wall-clock timer, which must not affect the run.
        if "_update_client_manager" not in threading.current_thread().name:
            with self._lock:
                self._poll()
                self._listed = sorted(self.nodes.ids[node] for node in self._online)
        return list(self._listed)

    def push_messages(self, messages: Iterable[Message]) -> list[str]:
        with self._lock:
            self._enter()
            return [self._push(message) for message in messages if self._has_receiver(message)]

    def pull_messages(self, message_ids: Iterable[str]) -> list[Message]:
        with self._lock:
            self._poll()
            wanted = list(message_ids)
            replies = self._take(wanted)
            if wanted and not replies and self._polled.issuperset(wanted):
                self._wait_briefly()
                replies = self._take(wanted)
            self._polled = set() if replies else self._polled.union(wanted)
            return replies

    def send_and_receive(self, messages: Iterable[Message], *, timeout: float | None = None) -> list[Message]:
        with self._lock:
            return self.receive(self.push_messages(messages), timeout)

    def receive(self, message_ids: list[str], timeout: float | None = None) -> list[Message]:
        """Waits for replies and returns them in the order of their arrival. Late ones are discarded."""
        deadline_ns = None if timeout is None else self.cluster.after(timeout)
        for message_id in message_ids:
            exchange = self._exchanges[self._unpulled[message_id]]
            while exchange.reply is None and (deadline_ns is None or self.cluster.now_ns < deadline_ns):
                expiry_ns = self._expiries[0][0]
                self._advance(expiry_ns if deadline_ns is None else min(expiry_ns, deadline_ns))
        if self.cluster.now_ns == deadline_ns:
            self.sleep(0)
        replies = self._take(message_ids)
        for message_id in self._unpulled.keys() & message_ids:
            del self._exchanges[self._unpulled.pop(message_id)]
            self.cluster.command("dropped", "timeout")
        return replies

    def sleep(self, seconds: float) -> None:
        """Lets virtual time pass."""
        with self._lock:
            self._enter()
            self._idle_waits += not self._exchanges
            if self._idle_waits > _IDLE_WAITS_MAX:
                raise self._too_few_nodes()
            until_ns = self.cluster.after(seconds)
            while not self._advance(until_ns):
                pass

    def wait_for_node(self, until_ns: int | None = None) -> None:
        """Waits until one more node is online."""
        with self._lock:
            self._enter()
            before = len(self._online)
            if until_ns is None and before == len(self.nodes.by_id):
                raise self._too_few_nodes()
            try:
                while len(self._online) <= before and not self._advance(until_ns):
                    pass
            except RunEnded:
                if self.cluster.ended == "TimeLimit":
                    raise
                raise self._too_few_nodes() from None

    def is_server_thread(self) -> bool:
        """Whether the caller is on the thread that started the ServerApp."""
        return threading.current_thread() is self._thread

    def _too_few_nodes(self) -> HcddlError:
        return HcddlError(
            f"the ServerApp waits for more nodes, but {len(self._online)} of {len(self.nodes.by_id)} are online and no "
            "other one joins; add SuperNodes, restart those that failed, or lower the strategy's minimum of nodes"
        )

    def _enter(self) -> None:
        if not self.is_server_thread():
            self.cluster.warn(
                "the ServerApp uses the grid from threads of its own; their waits add up in virtual time, in an order "
                "that may vary; use `push_messages` and `pull_messages` on one thread"
            )
        self.rounds.observe()
        self.cluster.check_running()

    def _poll(self) -> None:
        self._enter()
        self._busy_calls += 1
        if self._busy_calls > _BUSY_CALLS + len(self.nodes.by_id):
            self.sleep(_BUSY_WAIT_S)

    def _wait_briefly(self) -> None:
        """Serves a loop that pulls again without a visible sleep. Waits grow, since its own may be real ones."""
        arrivals, quiet_s = self._arrivals, (self.cluster.now_ns - self._active_ns) / 1e9
        until_ns = self.cluster.after(max(_BUSY_WAIT_S, quiet_s / 10))
        while self._arrivals == arrivals and not self._advance(until_ns):
            pass

    def _has_receiver(self, message: Message) -> bool:
        if (node_id := message.metadata.dst_node_id) not in self.nodes.by_id:
            self.cluster.warn(f"a message to the unknown node {node_id} was not sent; use `grid.get_node_ids()`")
        return node_id in self.nodes.by_id

    def _push(self, message: Message) -> str:
        if message.metadata.reply_to_message_id or not message.metadata.ttl > 0:
            raise ValueError(f"the ServerApp can send only instructions with a positive ttl, not {message.metadata}")
        number, node = next(self._numbers), self.nodes.by_id[message.metadata.dst_node_id]
        message_id, expiry_ns = wire.set_id(message, number), self.cluster.after(message.metadata.ttl)
        vars(message.metadata).update(_run_id=self._run.run_id, _src_node_id=SUPERLINK_NODE_ID)
        message = wire.copy_message(message)
        if wire.is_evaluation(message.metadata):
            self.rounds.coverage.ask(node, connected=len(self._online))
        self.rounds.sent(message, is_first=not self._exchanges)
        self._exchanges[number] = _Exchange(message.metadata, node, self.rounds.version, wire.is_training(message))
        self._unpulled[message_id] = number
        self._busy_calls, self._idle_waits, self._active_ns = 0, 0, self.cluster.now_ns
        heapq.heappush(self._expiries, (expiry_ns, number))
        if node in self._online:
            self.nodes.send(node, number, message)
        else:
            self._fail_node(node)
        return message_id

    def _take(self, message_ids: Iterable[str]) -> list[Message]:
        arrived, unknown = {}, []
        for message_id in dict.fromkeys(message_ids):
            if message_id not in self._unpulled:
                unknown.append(message_unavailable(message_id, self._run.run_id))
            elif reply := self._exchanges[self._unpulled[message_id]].reply:
                exchange = self._exchanges.pop(self._unpulled.pop(message_id))
                arrived[exchange.arrival] = reply
                if reply.has_content() and wire.is_evaluation(exchange.metadata):
                    self.rounds.coverage.answer(exchange.node)
                if reply.has_content() and (exchange.trains or wire.is_training(reply)):
                    self.rounds.contributed(exchange.node, exchange.base_version, reply)
        return [arrived[arrival] for arrival in sorted(arrived)] + unknown

    def _advance(self, until_ns: int | None) -> bool:
        """Handles the next events, and returns whether `until_ns` is reached."""
        before_ns, notices = self.cluster.now_ns, self.cluster.advance(until_ns)
        if self.cluster.now_ns > before_ns:
            self._busy_calls, self._polled = 0, set()
        self._expire()
        for notice in notices:
            match notice:
                case {"what": "received", "node": self.cluster.server, "id": number}:
                    if reply := self.nodes.close(number):
                        self._answer(number, reply, "client error")
                case {"what": "received", "node": node, "id": number}:
                    self.nodes.received(node, number)
                case {"what": "computed", "node": node}:
                    self.nodes.computed(node)
                case {"what": "slept", "node": node}:
                    self.nodes.finished(node)
                case {"what": "stopped", "node": node}:
                    self.nodes.stopped(node)
                case {"what": "up", "node": node}:
                    self._online.add(node)
                    self._idle_waits = 0
                case {"what": "down", "node": node}:
                    self._online.discard(node)
                    self._fail_node(node)
        return {"what": "woken"} in notices

    def _expire(self) -> None:
        while self._expiries and self._expiries[0][0] <= self.cluster.now_ns:
            _, number = heapq.heappop(self._expiries)
            self.nodes.close(number)
            if exchange := self._exchanges.get(number):
                message_id = exchange.metadata.message_id
                reply = message_unavailable(message_id, self._run.run_id)
                self._answer(number, reply, "expired")

    def _fail_node(self, node: int) -> None:
        for number, exchange in self._exchanges.items():
            if exchange.node == node:
                self.nodes.close(number)
                reply = errors.create_message_error_unavailable_res_message(exchange.metadata, "node_unavail")
                self._answer(number, reply, "node unavailable")

    def _answer(self, number: int, reply: Message, kind_of_error: str) -> None:
        exchange = self._exchanges.get(number)
        if exchange and exchange.reply is None:
            self._arrivals, self._active_ns = self._arrivals + 1, self.cluster.now_ns
            exchange.reply, exchange.arrival = reply, self._arrivals
            if reply.has_error():
                self.cluster.command("dropped", kind_of_error)
