"""A `Policy` as `python/src/policy.rs` calls it, with what it needs of its server and its clients."""

from __future__ import annotations

import functools
import inspect
import re
from collections.abc import Mapping
from typing import Any

from . import _hcddl, _policy_state
from ._client_job import ClientJob
from ._errors import HcddlError, warn
from ._extend import Policy
from ._jobs import SecretSeed, seed_of, seeded
from ._mentions import Mentions
from ._state import checksum
from ._weights import Weights, as_weights

_HOOKS = {"rule": ["model", "updates"], "client": ["job"]}


class Code:
    """What the methods of a policy's class mention."""

    def __init__(self, kind: type) -> None:
        def of(*names: str) -> Mentions:
            return Mentions((inspect.getattr_static(kind, name, None) for name in names), kind)

        self.on, self.rule, self.client = of("on", "__init__"), of("rule"), of("client")
        self.hooks = {name for name in _HOOKS if self._is_hook(kind, name)}

    def _is_hook(self, kind: type, name: str) -> bool:
        """Policies of earlier releases may have a helper of that name, which `on` calls itself."""
        method = getattr(kind, name, None)
        if not callable(method) or method is getattr(Policy, name):
            return False
        parameters = [one for one in inspect.signature(method).parameters if one != "self"]
        return parameters[: len(_HOOKS[name])] == _HOOKS[name] or name not in self.on.names


code_of = functools.lru_cache(maxsize=64)(Code)


class Adapter:
    def __init__(self, policy: Any) -> None:
        def declared(name: str, otherwise: Any = False) -> bool:
            value = getattr(policy, name, None)
            return value if isinstance(value, bool) else bool(otherwise)

        kind: type = type(policy)
        self._policy, self._name, self._is_checked = policy, kind.__name__, False
        self._code = code = code_of(kind)
        self.has_rule, self.has_client = "rule" in code.hooks, "client" in code.hooks
        owners = (policy, *(base for base in kind.__mro__ if base is not Policy))
        is_chosen = any("update" in getattr(owner, "__dict__", {}) for owner in owners)
        self.update = "delta" if code.hooks and not is_chosen else policy.update
        derived = {"start", "delta" if self.update == "model" else "model"}
        self.uses_start = self.has_rule and declared("uses_start", derived & code.rule.names)
        self.decides_pushes = declared("decides_pushes")
        if self.decides_pushes and "push" not in code.on.keywords:
            message = f"`{self._name}` sets `decides_pushes`, but its `on` has no `Verdict(push=...)`"
            warn(f"{message}; without a push, the parent never commits")
        self.hears_parent = self.decides_pushes or declared("hears_parent")
        self.collects = declared("collects", "collect" in code.on.keywords)
        corrections = {"prox", "shift", "lr_scale"} & code.client.strings or "gradient" in code.client.names
        self.corrects_steps = declared("corrects_steps", corrections)
        self.is_personal = "personal" in code.client.names
        self.initial_models = getattr(policy, "initial_models", 0)
        self.assigned_steps_max = getattr(policy, "assigned_steps_max", None)
        self.has_further_models = getattr(kind, "further_models", Policy.further_models) is not Policy.further_models
        self._options = self._read_by_client()
        self._warn()

    def _warn(self) -> None:
        code, name = self._code, self._name
        if "parent" in code.on.strings and "kind" in code.on.names and not self.hears_parent:
            warn(f"`{name}` gets the event `parent` only with the class attribute `hears_parent = True`")
        if self.has_rule and self._policy.optimizer != Policy.optimizer:
            warn(f"`{name}.optimizer` has no effect, because its `rule` returns the next model")
        if self.has_client and "random" in code.client.names and not {"rng", "default_rng"} & code.client.names:
            warn(f"`{name}.client` seems to use a global random generator, so its runs will not repeat; use `job.rng`")

    def _read_by_client(self) -> dict[str, int]:
        names = self._code.client.of_self if self.has_client else ()
        values = {name: inspect.getattr_static(self._policy, name, None) for name in names}
        return {name: checksum(value) for name, value in values.items() if not hasattr(value, "__get__")}

    def check(self) -> None:
        _policy_state.check(self._policy)
        self.check_options()

    def check_options(self) -> None:
        """A client runs on another machine, with an object of its own."""
        if changed := sorted(self._read_by_client().items() - self._options.items()):
            raise HcddlError(
                f"`{self._name}.client` uses `self.{changed[0][0]}`, which changes during the run; a client sees only "
                "the policy's options, so send values with `Job(...)`, and keep its own in `job.state`"
            )

    def rule(self, model: Weights, updates: list[_hcddl.Update], seed: int | None, commit: tuple[int, int]) -> Weights:
        # Seeding takes longer than most rules.
        if self._code.rule.may_draw:
            with seeded(seed_of(SecretSeed() if seed is None else seed, "rule", *commit)):
                result = self._policy.rule(model, updates)
        else:
            result = self._policy.rule(model, updates)
        if not self._is_checked:
            self._is_checked = True
            _policy_state.check(self._policy)
        return as_weights(result, model, "the result of `rule`")

    def client(self, fields: tuple[Any, ...], trainer: Any) -> tuple[Weights, dict[str, Any], Any, Weights | None]:
        job = ClientJob(*(*fields, trainer))
        like = job.model
        result = self._policy.client(job)
        model, report = result if isinstance(result, tuple) and len(result) == 2 else (result, {})
        if not isinstance(report, Mapping) or not all(isinstance(name, str) for name in (*report, *job.state)):
            raise TypeError("the values that `client` returns, and `job.state`, must be dictionaries with string keys")
        self.check_options()
        personal = None if job.personal is None else as_weights(job.personal, like, "`job.personal`")
        return as_weights(model, like, "the result of `client`"), dict(report), job.state, personal

    def further_models(self) -> list[tuple[str, Weights]]:
        models = list(self._policy.further_models().items()) if self.has_further_models else []
        for name, model in models:
            if not (re.fullmatch(r"[A-Za-z0-9_]+", str(name)) and isinstance(model, Weights)):
                raise TypeError(
                    f"`further_models` must map names of letters, digits and `_` to weights, found {name!r}"
                )
        return [(str(name), model) for name, model in models]
