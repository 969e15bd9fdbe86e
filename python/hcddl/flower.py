"""Unchanged Flower code on a simulated network and devices.

    hcddl.flower.run_app("my-app", "scenario.yml")     # a ServerApp and a ClientApp
    hcddl.flower.simulate(client_app, "scenario.yml")  # clients under asynchronous or hierarchical policies

Each worker of the scenario is a client. A device's `step_time` is the duration of one training call.
"""

from __future__ import annotations

import contextlib
import os
import re
import warnings
from collections.abc import Callable, Iterator, Mapping
from typing import Any

from flwr.clientapp import ClientApp
from flwr.server.compat.app import start_grid
from flwr.server.history import History
from flwr.serverapp import ServerApp

from . import _commands, _flower_version, _hcddl, _script_seeds  # noqa: F401 (the version is checked first)
from ._errors import HcddlError, HcddlWarning, ScenarioError
from ._flower_aggregator import StrategyClients
from ._flower_app import AppRun, AppSource, NodeConfig, _pair
from ._flower_learner import FlowerClients
from ._flower_program import OnThisThread, with_app
from ._flower_random import of_script
from ._flower_run import one_at_a_time
from ._flower_strategy import StrategyRounds, innermost
from ._flower_wire import NUM_EXAMPLES
from ._results import Run

__all__ = ["FlowerClients", "run_app", "simulate", "start_simulation"]

_script_seeds.watch()


def run_app(
    app: AppSource,
    scenario: _commands.Source | None = None,
    *,
    num_supernodes: int | None = None,
    run_config: Mapping[str, Any] | None = None,
    node_config: NodeConfig | None = None,
    metric_names: Mapping[str, str] | None = None,
    set: Mapping[str, Any] | None = None,
    seed: int | None = None,
    threads: int = 0,
    out: str | os.PathLike[str] | None = None,
    timeline: bool = True,
    **options: Any,
) -> Run:
    """Runs an unchanged Flower app on a simulated network and devices, like `hcddl flower`.

    Args:
        app: The directory with the app's `pyproject.toml`, or a pair `(server_app, client_app)`.
        scenario: As for `hcddl.simulate`, without the keys about models, data and policies.
        num_supernodes: The number of clients. Default: the scenario's topology, else the app's default federation.
        run_config: Overrides of the app's run config.
        node_config: Added to each client's `partition-id` and `num-partitions`: a dictionary, or a function of the
            partition id. `{partition-id}` in a string is replaced. A dictionary under a worker's name is for it alone.
        metric_names: The metrics to report as `loss` and `accuracy`, as in `{"accuracy": "top1"}`.
        set: Overrides of scenario keys.
        seed: Sets all seeds. If the scenario has none either, a pair continues the generators that your script has seeded.
        threads: Worker processes for clients; 0 for one per core, 1 for this process. No result depends on it.
        out: A new directory for the run. Default: a temporary one, deleted with the returned object.
        timeline: Record each node's activity.
        options: `view`, `trackers`, `tensorboard`, `on_round`, `progress` and `check`, as for `hcddl.simulate`.

    Returns:
        The run. Its `summary.reason` is a failure if every training call raised an exception.

    Raises:
        ScenarioError: The scenario is invalid, or has a key that cannot apply.
        HcddlError: The app's configuration is invalid, or it waits for nodes that never join.
        Exception: Any exception of the ServerApp. Those of the ClientApp become error replies.
    """
    directory, pair = (app, None) if isinstance(app, (str, os.PathLike)) else (None, _pair(app))
    written, function = (None, node_config) if callable(node_config) else (node_config, None)
    maps = {"run_config": run_config, "node_config": written, "metric_names": metric_names}
    scenario, changes = with_app(scenario, _commands._changes(set), directory, num_supernodes, **maps)
    has_seed = seed is not None or _commands._has_seed(_commands._source(scenario), {**(set or {}), **changes})
    # Another app may have its own seeds in the generators.
    with one_at_a_time:
        own_seeds = of_script() if pair and not has_seed else {}

    def main(cluster: Any, threads: int) -> None:
        run = AppRun(cluster, threads, pair, function)
        run.server_seeds |= own_seeds
        run.client_seeds |= own_seeds
        run.execute()

    runner = OnThisThread(main)
    options |= {"seed": seed, "threads": threads, "out": out and os.path.abspath(out), "timeline": timeline}
    return runner.simulate(scenario, set={**(set or {}), **changes}, **options)


class _History(History):
    """Is stored as Flower's own, with the run only if that has a lasting directory."""

    # Scripts also dump `vars(history)`.
    __slots__ = ("run",)

    def __init__(self, history: History, run: Run) -> None:
        vars(self).update(vars(history))
        self.run = run

    def __reduce__(self) -> tuple[Any, ...]:
        return History, (), vars(self) | ({} if self.run._kept else {"run": self.run})


def start_simulation(
    *,
    client_fn: Callable[..., Any],
    num_clients: int,
    server: Any = None,
    config: Any = None,
    strategy: Any = None,
    client_manager: Any = None,
    scenario: _commands.Source | None = None,
    **options: Any,
) -> History:
    """Replaces `flwr.simulation.start_simulation`, with the same arguments. Those for Ray draw a warning.

    Args:
        scenario: As for `run_app`, whose other options apply too.

    Returns:
        Flower's history. Its attribute `run` is the `Run`.
    """
    of_ray = ("client_resources", "ray_init_args", "keep_initialised", "actor_type", "actor_kwargs", "actor_scheduling")
    if unused := [f"`{name}`" for name in of_ray if options.pop(name, None)]:
        warnings.warn(
            f"{', '.join(unused)}: no effect without Ray; `threads` sets the number of processes",
            HcddlWarning,
            stacklevel=2,
        )
    app, histories = ServerApp(), []

    @app.main()
    def main(grid: Any, _: Any) -> None:
        try:
            start_grid(grid=grid, server=server, config=config, strategy=strategy, client_manager=client_manager)
        finally:
            # A target or a time limit ends the server before it returns its history.
            histories.append(grid.rounds._log or History())

    run = run_app((app, ClientApp(client_fn)), scenario, num_supernodes=num_clients, **options)
    return _History(histories[0], run)


def simulate(
    app: Any,
    scenario: _commands.Source | None = None,
    *,
    clients: int | None = None,
    strategy: Any = None,
    initial_arrays: Any = None,
    evaluate_fn: Callable[[int, Any], Any] | None = None,
    config: Mapping[str, Any] | Callable[[int], Mapping[str, Any]] | None = None,
    run_config: Mapping[str, Any] | None = None,
    metric_names: Mapping[str, str] | None = None,
    resume: bool = False,
    set: Mapping[str, Any] | None = None,
    **options: Any,
) -> Run:
    """Runs Flower clients under the scenario's policies, without a ServerApp.

    Args:
        app: A `ClientApp`, or a `client_fn` that returns a `NumPyClient`.
        scenario: As for `hcddl.simulate`, without model and data. Default: FedAvg with `clients` workers.
        clients: Number of clients, if no scenario is given.
        strategy: One of `flwr.serverapp.strategy`. Under plain `fedavg` on a flat topology it samples, configures and
            aggregates as in Flower. Elsewhere the policy selects the clients.
        initial_arrays: The initial model: an `ArrayRecord`, a list or a dictionary of arrays. Default: the first
            NumPyClient's.
        evaluate_fn: `(round, arrays) -> (loss, metrics)` on the server's own data; `round` is 0 unless a strategy leads
            the rounds. By default the clients evaluate.
        config: The configuration sent to clients with each model, or a function of the round.
        run_config: The app's own configuration.
        metric_names: The metrics to report as `loss` and `accuracy`, as in `{"accuracy": "top1"}`.
        resume: Continue the interrupted run in `out`, with its stored scenario and each client's `Context.state`.
            Not possible with a strategy.
        set: Overrides of scenario keys.
        options: As for `hcddl.simulate`.

    Returns:
        The run.
    """
    if strategy is not None and not hasattr(strategy, "aggregate_train"):
        raise TypeError(f"{strategy!r} is not from `flwr.serverapp.strategy`; `run_app` runs legacy strategies")
    if scenario is None:
        tiers = {"global": {"policy": "fedavg"}}
        scenario = {"topology": f"flat({clients or 10})", "training": {"rounds": 3}, "tiers": tiers}
    key = getattr(innermost(strategy), "weighted_by_key", NUM_EXAMPLES)
    given = (app, initial_arrays, evaluate_fn, config or {}, run_config or {}, key)
    extra: dict[str, Any] = {"metric_names": metric_names, "threads": options.get("threads", 0)}
    learner = FlowerClients(*given, **extra) if strategy is None else StrategyClients(strategy, *given, **extra)
    try:
        run = _resume(learner, options) if resume else None
        if run is None and strategy is not None:
            rounds = StrategyRounds(strategy, learner._clients, evaluate_fn, config or {})
            run = _led_by_strategy(rounds, scenario, set, {**options, **extra})
        run = run or _led_by_policy(learner, scenario, set, options)
    finally:
        learner._clients.runner.close()
    for text in sorted(learner._clients.warnings):
        warnings.warn(text, HcddlWarning, stacklevel=2)
    return run


def _led_by_strategy(
    rounds: StrategyRounds, scenario: _commands.Source, changes: Mapping[str, Any] | None, options: dict[str, Any]
) -> Run | None:
    """Returns `None` if the scenario or an option needs one of hcddl's policies."""
    section = {"strategy": type(rounds.strategy).__name__, "metric_names": options.pop("metric_names") or {}}
    if options.get("policy") not in (None, "fedavg") or any(options.get(key) for key in ("timing_only", "init_from")):
        return None
    changes = {**(changes or {}), "flower": section} | (
        {"tiers.global.policy": "fedavg"} if options.get("policy") else {}
    )
    try:
        _hcddl.check(_commands._source(scenario), _commands._changes(changes), None)
    except ScenarioError:
        # If it is simply invalid, the other path says so.
        return None
    return OnThisThread(rounds.run).simulate(scenario, set=changes, **options)


@contextlib.contextmanager
def _registered(learner: FlowerClients, name: str) -> Iterator[None]:
    def make() -> Any:
        return learner

    vars(make).update(_sends_deltas=True)
    for kind in ("learners", "folds"):
        _hcddl.register(kind, name, make, "clients of Flower", [])
    try:
        yield
    finally:
        for kind in ("learners", "folds"):
            _hcddl.forget(kind, name)


def _led_by_policy(
    learner: FlowerClients, scenario: _commands.Source, changes: Mapping[str, Any] | None, options: dict[str, Any]
) -> Run:
    name = f"flower_clients_{id(learner)}"
    needed: dict[str, Any] = {"training.local": {"steps": 1}}
    if _hcddl.is_written(_commands._source(scenario), [], "training.local"):
        learner._clients.warnings.add(
            "the scenario's `training.local` has no effect: a job is one call of a client; "
            '`set={"training.local.steps": 3}` makes it three'
        )
    if isinstance(learner, StrategyClients):
        needed["tiers.global.fold"] = name
    with _registered(learner, name):
        return _commands.simulate(scenario, learner=name, set={**needed, **(changes or {})}, **options)


def _resume(learner: FlowerClients, options: dict[str, Any]) -> Run:
    if options.get("out") is None:
        raise TypeError("`resume=True` needs `out`, the directory of the interrupted run")
    directory = _commands.load(options["out"]).dir
    plan = directory / "plan.yml"
    names = re.findall(r"\bflower_(?:clients_)?\d{6,}\b", plan.read_text(encoding="utf-8")) if plan.is_file() else []
    if isinstance(learner, StrategyClients) or len(names) != 1:
        raise HcddlError(
            f"`{directory}` cannot be resumed: only runs of `hcddl.flower.simulate` without a `strategy` can, because "
            "checkpoints do not hold a strategy's state; use a policy such as `fedadam`, or start the run again"
        )
    if not learner._clients.is_client_app:
        learner._clients.warnings.add("the clients were created anew; only their `Context.state` was restored")
    # The updates in a checkpoint of 0.2.0 hold the changes of statistics, not their values.
    learner._has_roles = names[0].startswith("flower_clients_")
    with _registered(learner, names[0]):
        run = _commands.resume(
            directory, **{key: options[key] for key in ("threads", "progress", "trackers", "check") if key in options}
        )
    if learner._clients.may_cache_draws:
        learner._clients.warnings.add(
            "the clients filled their global variables anew; give a cached random split its own seed"
        )
    return run
