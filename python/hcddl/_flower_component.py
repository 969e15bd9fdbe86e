"""Flower clients wherever a learner can stand: in studies, tests and deployments."""

from __future__ import annotations

import functools
from collections.abc import Callable, Mapping
from typing import Any

from ._errors import warn
from ._flower_clients import _named_arrays
from ._flower_learner import FlowerClients


class _Announced(set[str]):
    """No caller is left to issue a component's warnings at the end."""

    def add(self, message: str) -> None:
        if message not in self:
            super().add(message)
            warn(message)


class _Component(FlowerClients):
    _serves_one_run = True
    _new_warnings = _Announced

    def _begin_simulation(self, threads: int) -> None:
        # Apps cache their partitions in global variables, which a run with other clients must not find.
        self._clients.runner.isolate(min(threads, len(self._clients.contexts)))


def _overlaid(base: Any, changes: Mapping[str, Any], place: str) -> Any:
    if callable(base):
        return lambda number: _overlaid(base(number), changes, place)
    if unknown := [key for key in changes if key not in base]:
        raise ValueError(f"`{place}` has no key `{unknown[0]}` to override; it has {list(base)}")
    return {**base, **changes}


def of(given: FlowerClients) -> Callable[..., FlowerClients]:
    """A function that makes new clients for each run. A scenario can override their two configurations."""
    clients, flops = given._clients, vars(given).get("flops")
    app, configs = clients._app, (given._config, clients._run_config)
    initial = None if clients._initial is None else _named_arrays(clients._initial)
    options: dict[str, Any] = {"weighted_by_key": clients.weight_key, "metric_names": given._metric_names, "threads": 1}
    # A fingerprint follows these into the user's code, and does not look inside Flower's objects.
    legacy = [cell.cell_contents for cell in getattr(getattr(app, "_call", None), "__closure__", None) or ()]
    code = (*getattr(app, "_registered_funcs", {}).values(), *legacy)
    build = functools.partial(_build, code, app, initial, given._evaluate_fn, **options)

    def flower_clients(
        config: Mapping[str, Any] | None = None, run_config: Mapping[str, Any] | None = None
    ) -> FlowerClients:
        """Clients of Flower."""
        made = build(*map(_overlaid, configs, (config or {}, run_config or {}), ("config", "run_config")))
        vars(made).update({} if flops is None else {"flops": flops})
        return made

    vars(flower_clients).update(_sends_deltas=True, _of_flower=True, _asks_clients=given._evaluate_fn is None)
    return flower_clients


def _build(_code: object, *arguments: Any, **options: Any) -> FlowerClients:
    return _Component(*arguments, **options)
