"""Unchanged Flower code on a simulated network and devices.

    hcddl.flower.run_app("my-app", "scenario.yml")     # a ServerApp and a ClientApp
    hcddl.flower.simulate(client_app, "scenario.yml")  # clients under asynchronous or hierarchical policies

Each worker of the scenario is a client. A device's `step_time` is the duration of one training call.
"""

from __future__ import annotations

import os
import re
import warnings
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

from . import _ast_lock, _commands, _flower_version, _hcddl  # noqa: F401 (the version is checked on import)
from ._errors import HcddlError, HcddlWarning, ScenarioError
from ._flower_aggregator import StrategyClients
from ._flower_app import run_app
from ._flower_learner import FlowerClients
from ._flower_run import Settings, Simulation
from ._flower_strategy import StrategyRounds, innermost
from ._flower_wire import NUM_EXAMPLES
from ._results import Kept, Run

__all__ = ["FlowerClients", "run_app", "simulate"]

_ast_lock.install()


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
    own = {key: options.pop(key) for key in ("seed", "threads", "out", "timeline", "metric_names") if key in options}
    if any(value for key, value in options.items() if key not in ("progress", "check")):
        return None
    if kept := Kept() if own.get("out") is None else None:
        own["out"] = Path(kept.name) / "run"
    settings = Settings(scenario, _commands._changes(changes), **own)
    try:
        simulation = Simulation(settings, {"app": type(rounds.strategy).__name__}, scenario_has_rounds=True)
    except ScenarioError:
        # If it is simply invalid, the other path says so.
        return None
    rounds.run(simulation)
    simulation.issue_warnings(stacklevel=3)
    run = Run(simulation.directory, kept)
    _commands.report_failure(run, options.get("check", False))
    return run


def _led_by_policy(
    learner: FlowerClients, scenario: _commands.Source, changes: Mapping[str, Any] | None, options: dict[str, Any]
) -> Run:
    name = f"flower_{id(learner)}"
    _hcddl.register("learners", name, lambda: learner, "clients of Flower", [])
    # Clients send what their steps have come to, whatever the policy would take otherwise.
    needed: dict[str, Any] = {"training.update": "delta", "training.local": {"steps": 1}}
    if isinstance(learner, StrategyClients):
        _hcddl.register("folds", name, lambda: learner, "a strategy of Flower", [])
        needed["tiers.global.fold"] = name
    try:
        run = _commands.simulate(scenario, learner=name, set={**needed, **(changes or {})}, **options)
    finally:
        _hcddl.forget("learners", name)
        _hcddl.forget("folds", name)
    is_chosen = isinstance(learner, StrategyClients) or "training.update" in (changes or {})
    plan = (run.dir / "plan.yml").read_text(encoding="utf-8")
    if not is_chosen and re.search(r"policy:\s+(name: )?fedasync\b", plan):
        learner._clients.warnings.add(
            "`fedasync` adds the stale differences of Flower clients, whereas the published rule mixes their models; "
            'pass `set={"training.update": "model"}` for that rule'
        )
    return run


def _resume(learner: FlowerClients, options: dict[str, Any]) -> Run:
    if options.get("out") is None:
        raise TypeError("`resume=True` needs `out`, the directory of the interrupted run")
    directory = _commands.load(options["out"]).dir
    plan = directory / "plan.yml"
    names = re.findall(r"\bflower_\d{6,}\b", plan.read_text(encoding="utf-8")) if plan.is_file() else []
    if isinstance(learner, StrategyClients) or len(names) != 1:
        raise HcddlError(
            f"`{directory}` cannot be resumed: only runs of `hcddl.flower.simulate` without a `strategy` can, because "
            "checkpoints do not hold a strategy's state; use a policy such as `fedadam`, or start the run again"
        )
    if not learner._clients.is_client_app:
        learner._clients.warnings.add("the clients were created anew; only their `Context.state` was restored")
    _hcddl.register("learners", names[0], lambda: learner, "clients of Flower", [])
    try:
        _commands.command("sim", "--resume", os.path.abspath(directory), "--threads", str(options.get("threads", 0)))
    finally:
        _hcddl.forget("learners", names[0])
    return Run(directory)
