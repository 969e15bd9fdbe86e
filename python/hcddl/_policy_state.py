"""A policy's state in a checkpoint: its attributes as bytes, or the text of its own `save`."""

from __future__ import annotations

import pickle
from typing import Any

from ._extend import Policy, as_text, attributes, set_attributes
from ._schedules import Buffered
from ._state import check_types, from_bytes, to_bytes


def _method(policy: Any, name: str) -> Any:
    return getattr(getattr(policy, name, None), "__func__", None)


def _has_own_format(policy: Any) -> bool:
    return _method(policy, "save") is not Policy.save or _method(policy, "load") is not Policy.load


def _is_text(state: bytes) -> bool:
    """No text starts with this byte. Releases up to 0.5.0 stored text for every policy."""
    return not state.startswith(pickle.PROTO)


def check(policy: Any) -> None:
    """Raises if the attributes would not fit into a checkpoint."""
    if not _has_own_format(policy):
        check_types(attributes(policy))


def check_new(policy: Any) -> None:
    check(policy)
    if not callable(policy.save):
        raise TypeError(f"`save` must be a method, found {policy.save!r}")


def save(policy: Any) -> bytes:
    if _has_own_format(policy):
        return str.encode(policy.save())
    check(policy)
    return to_bytes(attributes(policy)) or as_text({}).encode()


def _text(state: bytes) -> str:
    return state.decode() if _is_text(state) else as_text(from_bytes(state))


def load(policy: Any, state: bytes) -> None:
    if _is_text(state) or _has_own_format(policy):
        policy.load(_text(state))
    else:
        set_attributes(policy, from_bytes(state))


def recall(policy: Any, state: bytes) -> None:
    """Does what `after_restart` does. Only a user's own method needs the state as text."""
    from ._algorithm import code_of

    kind: type = type(policy)
    method = _method(policy, "after_restart")
    if method is Buffered.after_restart or (method is Policy.after_restart and code_of(kind).hooks):
        load(policy, state)
    elif method is not Policy.after_restart and hasattr(policy, "after_restart"):
        policy.after_restart(_text(state))
