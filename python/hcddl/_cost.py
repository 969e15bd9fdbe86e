"""The cost of code that cannot be counted: measured once and stored, so that later runs have the same virtual times."""

from __future__ import annotations

import json
import math
import os
import time
from collections.abc import Callable
from pathlib import Path

import numpy as np

from ._errors import HcddlError
from ._hcddl import locked


def measured_flops(
    key: str, work: Callable[[], object], repeats: int = 3, path: str | os.PathLike[str] | None = None
) -> float:
    """The operations of matrix multiplication that this machine does in the CPU time of `work`."""
    file = Path(path or os.environ.get("HCDDL_COSTS") or "hcddl-costs.json")
    if key in (costs := _read(file)):
        return costs[key]
    flops = max(1, round(_seconds(work, repeats) * _flops_per_second()))

    def record() -> float:
        costs = {key: float(flops), **_read(file)}
        partial = file.with_name(f".{file.name}.partial")
        partial.write_text(json.dumps(costs, indent=2, sort_keys=True) + "\n", encoding="utf-8")
        partial.replace(file)
        return costs[key]

    # Concurrent runs must agree on one value, and keep each other's entries.
    return float(locked(f"{file.parent}/.", record))


def _read(file: Path) -> dict[str, float]:
    remedy = "correct the file, or delete it to measure again"
    try:
        costs = json.loads(file.read_bytes())
    except FileNotFoundError:
        return {}
    except (OSError, ValueError, RecursionError) as error:
        raise HcddlError(f"cannot read the measured costs in `{file}`: {error}; {remedy}") from None
    if not isinstance(costs, dict):
        raise HcddlError(f"`{file}`: expected an object of names and numbers; {remedy}")
    for key, value in costs.items():
        if type(value) not in (int, float) or not 0 < value < 1e30:
            raise HcddlError(f"`{file}`: the cost of {key!r} is {value!r}, expected a positive number; {remedy}")
    return costs


def _seconds(work: Callable[[], object], repeats: int) -> float:
    fastest = math.inf
    for _ in range(repeats):
        start = time.process_time()
        work()
        fastest = min(fastest, time.process_time() - start)
    return fastest


def _flops_per_second() -> float:
    # BLAS libraries keep a matrix of this size on one thread.
    side, calls = 64, 200
    matrix = np.ones((side, side), np.float32)

    def multiply() -> None:
        for _ in range(calls):
            np.matmul(matrix, matrix)

    return 2 * side**3 * calls / _seconds(multiply, 5)
