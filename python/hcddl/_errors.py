"""What can go wrong, as exceptions."""

from __future__ import annotations

import contextlib
import re
import sys
import traceback
import warnings
from collections.abc import Iterator


class HcddlError(Exception):
    """A command of hcddl failed; the message says why and what to do."""


class ScenarioError(HcddlError, ValueError):
    """An error in a scenario, a study or another file.

    Attributes:
        file: The file or override (`set`) that contains the error.
        line: Its line, counted from 1; `None` where there is none.
        path: The key, as in `tiers.global.policy`.
        allowed: The allowed values; may be empty.
        next_step: A suggested fix; may be empty.
    """

    def __init__(
        self, message: str, *, file: str = "", line: int | None = None, path: str = "", allowed: str = "", next_step: str = ""
    ) -> None:
        super().__init__(message)
        self.file = file
        self.line = line
        self.path = path
        self.allowed = allowed
        self.next_step = next_step


class HcddlWarning(UserWarning):
    """A scenario setting is suspicious or has no effect."""


def warn(message: str) -> None:
    """Issues a warning at the line of the user's that has called this package."""
    frames = (frame.f_globals.get("__package__") for frame, _ in traceback.walk_stack(sys._getframe()))
    warnings.warn(message, HcddlWarning, stacklevel=next((n for n, package in enumerate(frames, 1) if package != "hcddl"), 1))


_ARGUMENTS = {
    "set": "`set`", "seed": "`seed`", "out": "`out`", "threads": "`threads`", "timing-only": "`timing_only=True`",
    "resume": "`hcddl.resume`", "budget": "`budget`", "only": "`only`", "space": "`space`", "hold": "`hold`",
    "candidates": "`candidates`", "minimize": "`minimize`", "max-runs": "`max_runs`", "ship": "`ship`",
    "num-supernodes": "`num_supernodes`", "requirements": "`requirements`", "wheel": "`wheels`", "python": "`python`",
    "inventory": "`inventory`", "local": "`local=True`", "force": "`force=True`", "data-dir": "the key `data_dir`",
    "allow-unused-sites": "`allow_unused_sites=True`", "chat": "`chat=True`", "max-tokens": "`max_tokens`",
}


def with_arguments(message: str) -> str:
    """A message of the program, with the arguments of the Python functions in place of its flags. Whole commands stay."""

    def argument(found: re.Match[str]) -> str:
        flag, value = found[1] or found[3], found[2]
        if flag not in _ARGUMENTS:
            return found[0]
        if flag == "set" and value:
            key, _, value = value.strip("'").partition("=")
            value = f'{{"{key}": {value if re.fullmatch(r"[][0-9., e-]+", value) else repr(value)}}}'
        return f"{_ARGUMENTS[flag][:-1]}={value}`" if value and _ARGUMENTS[flag].count("=") == 0 else _ARGUMENTS[flag]

    message = re.sub(r"^standard input\b", "scenario", message)
    return re.sub(r"`--([a-z-]+)(?: ([^`]+))?`|`[^`]*`|(?<!\S)--([a-z-]+)", argument, message)


@contextlib.contextmanager
def speaking_of_arguments() -> Iterator[None]:
    try:
        yield
    except HcddlError as error:
        error.args = (with_arguments(str(error)),)
        raise
