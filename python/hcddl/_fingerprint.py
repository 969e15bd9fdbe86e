"""Digests of the user's code and of the values that it uses, by which stored results notice other code.

They must be the same in every process, and before and after a run. `crates/runtime/src/record/provenance.rs` reads them.
"""

from __future__ import annotations

import hashlib
import json
import re
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

import numpy as np

from . import _hcddl
from ._code_values import values_of
from ._code_walk import Walk, is_of_torch
from ._own_code import is_shipped

# A model is often named after its dataset, so these kinds count only under their own key.
_KEYS = {"models": "model", "data": "data", "learners": "learner"}


def of_scenario(text: str) -> str | None:
    """Covers the registered components that a scenario names."""
    scenario = {key: value for key, value in json.loads(text).items() if key not in ("name", "description")}
    named = {kind: _words(scenario.get(key)) for kind, key in _KEYS.items()}
    elsewhere = _words([value for key, value in scenario.items() if key not in _KEYS.values()])
    used = [make for kind, name, make, *_ in _hcddl.components() if name in named.get(kind, elsewhere)]
    used = [make for make in used if not is_shipped(make)]
    parts = [part for make in used for part in Walk().parts(make, 0)]
    if isinstance(learner := scenario.get("learner"), dict) and learner.get("name") == "Flower app" and learner["app"]:
        from ._flower_project import Project

        parts += [path.read_bytes() for path in Project(Path(learner["app"])).sources()]
    if not parts:
        return None
    values, uncovered = values_of(used)
    modules = [_of_module(make) for make in used if hasattr(make, "_module")]
    names = ", ".join(uncovered[:8]) + (f" and {len(uncovered) - 8} more" if len(uncovered) > 8 else "")
    return " ".join([_digest(parts), _digest(values), *modules]) + (f"; {names}" if names else "")


def is_other_module(recorded: str, make: Any) -> bool:
    """Whether a result of `of_scenario` shows other code than this component's PyTorch module has."""
    modules = recorded.partition(";")[0].split()[2:]
    return bool(modules) and _of_module(make) not in modules


class _WithoutWeights(Walk):
    def parts(self, value: Any, depth: int) -> Iterator[Any]:
        if not (isinstance(value, np.ndarray) or is_of_torch(value, "Tensor")):
            yield from super().parts(value, depth)


def _of_module(make: Any) -> str:
    return _digest(_WithoutWeights().parts(make._module, 0))


def _digest(parts: Iterable[Any]) -> str:
    return hashlib.blake2b(repr(list(parts)).encode(), digest_size=16).hexdigest()


def _words(value: Any) -> set[str]:
    return set(re.findall(r'[" (]([A-Za-z_]\w*)(?=[(),]|"(?!:))', json.dumps(value)))
