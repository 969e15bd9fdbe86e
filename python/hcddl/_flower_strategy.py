"""A strategy that leads synchronous rounds itself, for `simulate`."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Mapping
from concurrent.futures import Future, ThreadPoolExecutor, wait
from dataclasses import dataclass, field
from typing import Any

from flwr.app import ConfigRecord, Context, Message, MetricRecord, RecordDict
from flwr.serverapp.strategy import Result, Strategy

from ._flower_calls import Call, Outcome
from ._flower_clients import Clients, central_metrics, metrics_of, record, round_config
from ._flower_cluster import Cluster, RunEnded
from ._flower_grid import VirtualGrid
from ._flower_run import Simulation, one_at_a_time


@dataclass
class StrategyRounds:
    """Flower's round loop with the scenario's rounds and evaluations. As under policies, evaluating takes no time."""

    strategy: Strategy
    clients: Clients
    evaluate_fn: Callable[[int, Any], Any] | None
    config: Mapping[str, Any] | Callable[[int], Mapping[str, Any]]
    _running: list[Future[Outcome]] = field(default_factory=list)
    _has_called: bool = False

    def run(self, cluster: Cluster, threads: int) -> None:
        """Runs all rounds."""
        simulation = Simulation(cluster, threads, {"app": type(self.strategy).__name__})
        self._pool = ThreadPoolExecutor(simulation.threads)
        try:
            with one_at_a_time:
                self.clients.begin(len(cluster.workers), cluster.plan["seeds"][0], simulation.threads)
                simulation.serve(self._main, self.clients.contexts, self._submit)
        finally:
            self._pool.shutdown(cancel_futures=True)

    def _submit(self, call: Call) -> Callable[[], Outcome]:
        self._running.append(self._pool.submit(self.clients.call, call))
        if not self._has_called:
            # What the clients cache in their first call must not depend on which thread is faster.
            self._has_called = bool(wait(self._running))
        return self._running[-1].result

    def _settle(self) -> None:
        # The calls of clients that have crashed may still run, on the generators that the strategy is about to use.
        wait(self._running)
        self._running.clear()

    def _main(self, grid: VirtualGrid, _: Context) -> None:
        evaluation, rounds = grid.cluster.plan["evaluation"], grid.cluster.plan["rounds"]
        result = Result(record(self.clients.initial, self.clients.initial.values()))
        done, evaluated = 0, evaluation["at_start"]
        calls = self._first_evaluation(grid, result)
        if evaluated:
            self._evaluate(0, result, calls)
        try:
            for number in itertools.islice(itertools.count(1), rounds):
                self._train(number, result, grid)
                # In every round, so that the strategy draws the same clients as in Flower.
                messages = self.strategy.configure_evaluate(number, result.arrays, ConfigRecord(), grid)
                done, calls = number, [grid.nodes.call_for(message) for message in messages]
                if evaluated := evaluation["every"] and number % evaluation["every"] == 0:
                    self._evaluate(number, result, calls)
        except RunEnded:
            self._settle()
        if not evaluated:
            self._evaluate(done, result, calls)

    def _first_evaluation(self, grid: VirtualGrid, result: Result) -> list[Call]:
        """Flower has no federated evaluation of the initial model, so the strategy is not asked to sample for it."""
        inner = innermost(self.strategy)
        names = getattr(inner, "arrayrecord_key", "arrays"), getattr(inner, "configrecord_key", "config")
        content = RecordDict({names[0]: result.arrays, names[1]: ConfigRecord({"server-round": 0})})
        nodes = grid.get_node_ids() if getattr(inner, "fraction_evaluate", 0) else []
        return [grid.nodes.call_for(Message(content, node, "evaluate")) for node in nodes]

    def _train(self, number: int, result: Result, grid: VirtualGrid) -> None:
        messages = list(self.strategy.configure_train(number, result.arrays, round_config(self.config, number), grid))
        if not messages and grid.cluster.plan["rounds"] is None:
            raise ValueError(
                f"the strategy selects no client in round {number}, so no time passes; set `training.rounds`"
            )
        replies = grid.send_and_receive(messages)
        self._settle()
        # Flower would divide by zero. As under `fedavg`, a round without examples changes nothing.
        if any(map(self._has_examples, replies)):
            arrays, _ = self.strategy.aggregate_train(number, replies)
            result.arrays = result.arrays if arrays is None else arrays.copy()
        else:
            result.arrays = result.arrays.copy()
        grid.rounds.observe()

    def _evaluate(self, number: int, result: Result, calls: list[Call]) -> None:
        if self.evaluate_fn is not None:
            central = central_metrics(self.evaluate_fn(number, result.arrays.to_numpy_ndarrays()))
            result.evaluate_metrics_serverapp[number] = MetricRecord({**central})
            return
        replies = [outcome().reply for outcome in list(map(self._submit, calls))]
        if metrics := self.strategy.aggregate_evaluate(number, list(filter(self._has_examples, replies))):
            result.evaluate_metrics_clientapp[number] = metrics

    def _has_examples(self, reply: Message) -> bool:
        return reply.has_content() and bool(metrics_of(reply)[self.clients.weight_key])


def innermost(strategy: Any) -> Any:
    """The strategy inside Flower's privacy wrappers."""
    while hasattr(strategy, "strategy") and not hasattr(strategy, "weighted_by_key"):
        strategy = strategy.strategy
    return strategy
