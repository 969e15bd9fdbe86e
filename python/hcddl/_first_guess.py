"""Makes what a user of PyTorch or Flower tries first work, or says what to write instead."""

from __future__ import annotations

import functools
import importlib
import json
import sys
import weakref
from typing import Any

from . import _hcddl
from ._code_walk import is_of_torch

# Building a module may take long, and a study asks for each of its runs.
_has_statistics: weakref.WeakKeyDictionary[Any, dict[str, bool]] = weakref.WeakKeyDictionary()


def as_component(kind: str, thing: Any) -> Any:
    """A function that builds it, if it is a module or Flower's clients. Anything else is returned as it is."""
    if kind not in ("models", "learners") or "__hcddl__" in getattr(thing, "__dict__", {}):
        return thing
    torch, is_module = sys.modules.get("torch"), is_of_torch(thing, "nn.Module")
    if is_module or (torch and isinstance(thing, type) and issubclass(thing, torch.nn.Module)):
        if kind == "learners":
            raise TypeError("a module is no learner; write `learner=hcddl.torch.learner(module, train, test=test)`")
        importlib.import_module("hcddl.torch")
        return _model_of((lambda: thing) if is_module else thing)
    if type(thing).__name__ == "ClientApp":
        raise TypeError("a ClientApp has no model yet; write `learner=hcddl.flower.FlowerClients(app, initial_arrays)`")
    return thing._as_component() if hasattr(type(thing), "_as_component") else thing


def _model_of(make: Any) -> Any:
    def torch_module() -> Any:
        """A module of PyTorch."""
        from ._torch_model import TorchModel

        return TorchModel(make, "cross_entropy", None, 1)

    vars(torch_module).update(_module=make)
    return torch_module


def lacks_gradients(kind: str, name: str, options: str) -> bool:
    """Whether `sync` would be refused, so that the default policy is `fedavg`."""
    make: Any = next(make for *key, make, _, _ in _hcddl.components() if key == [kind, name])
    if not hasattr(make, "_module"):
        has_loop = kind == "learners" and hasattr(make, "train") and not hasattr(make, "gradient")
        return has_loop or hasattr(make, "_of_flower")
    if (task := getattr(make, "_task", None)) and (task.fit or task.payloads or task.buffers):
        return True
    known = _has_statistics.setdefault(make, {})
    if options not in known:
        known[options] = _tracks_statistics(functools.partial(make._module, **json.loads(options)))
    return known[options]


def _tracks_statistics(make: Any) -> bool:
    from ._jobs import seeded
    from ._torch_replica import Replica, build

    with seeded(0), (replica := Replica(build(make, 0))).active(training=True):
        return bool(replica.changed_buffers())
