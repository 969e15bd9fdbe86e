"""What a rule in Python costs: a study against the built-in policy, and MIFA's state against a global variable."""

import functools
import statistics
import time
from collections.abc import Callable
from typing import Any

import hcddl

CACHE: dict[Any, Any] = {}


@hcddl.policy
class OwnFedBuff(hcddl.Buffered):
    def rule(self, model: hcddl.Weights, updates: list[hcddl.Update]) -> hcddl.Weights:
        return model + hcddl.average((1 + update.staleness) ** -0.5 * update.delta for update in updates)


def cached(model: Any, updates: list[Any], state: dict[Any, Any], *, is_global: bool) -> Any:
    cache = CACHE if is_global else state
    for update in updates:
        delta = update.delta
        cache["total"] = cache.get("total", 0) + delta - cache.get(update.child, 0)
        cache[update.child] = delta
    return model + cache["total"] / 100


def study(policy: str, threads: int) -> None:
    training = {"rounds": 200, "local": {"steps": 5}}
    scenario = {"topology": "flat(12)", "model": "mlp", "training": training, "tiers": {"global": {"policy": policy}}}
    axes = {"network.lan.latency": ["1ms", "10ms", "100ms"]}
    hcddl.study(
        {"scenario": scenario, "axes": axes, "seeds": {"data": 16, "init": 1, "interleaving": 1}}, threads=threads
    )


def mifa(**components: Any) -> None:
    CACHE.clear()
    model, training = {"name": "mlp", "hidden": [512]}, {"rounds": 300, "batch": 8}
    hcddl.simulate({"topology": "flat(100)", "model": model, "training": training}, threads=1, **components)


def compare(cases: dict[str, Callable[[], None]]) -> None:
    """The cases take turns five times. Ratios are to the first."""
    seconds: dict[str, list[float]] = {name: [] for name in cases}
    for name in 5 * list(cases):
        begun = time.perf_counter()
        cases[name]()
        seconds[name].append(time.perf_counter() - begun)
    medians = [statistics.median(own) for own in seconds.values()]
    for name, median in zip(cases, medians, strict=True):
        print(f"{name:28} {median:6.2f} s  {median / medians[0]:5.2f}")


if __name__ == "__main__":
    hcddl.server_rule(cached)
    policies = ("fedbuff(3)", "own_fed_buff(3)")
    compare({f"{name} on {cores}": functools.partial(study, name, cores) for cores in (1, 2) for name in policies})
    compare(
        {
            "MIFA, cache in a global": lambda: mifa(policy="fedavg(5)", aggregator="cached(true)"),
            "MIFA, cache in `state`": lambda: mifa(policy="fedavg(5)", aggregator="cached(false)"),
            "MIFA, as shipped": lambda: mifa(policy="mifa(5)"),
        }
    )
