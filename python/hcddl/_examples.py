"""The shipped scenarios and studies."""

from __future__ import annotations

import os
from pathlib import Path

from . import _hcddl
from ._commands import _call


def examples() -> dict[str, str]:
    """Returns the name and description of every shipped scenario and study."""
    return dict(_hcddl.examples())


def init(file: str | os.PathLike[str] | None = None, *, example: str | None = None, force: bool = False) -> Path:
    """Writes a scenario to start from, like `hcddl init`, and returns its path.

    Args:
        file: The file to write. Default: `scenario.yml`, or `study.yml` for a study.
        example: One of `hcddl.examples()`. The files that it refers to are written beside it.
        force: Replaces files that exist.

    Raises:
        HcddlError: There is no such example, or a file exists.
    """
    return Path(_call(_hcddl.init_scenario, file, example, force))
