"""What can go wrong, as exceptions."""

from __future__ import annotations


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
