"""The values of `on=`, which says where the runs of a study are executed."""

from __future__ import annotations

import json
import numbers
import os
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from ._errors import HcddlError


@dataclass(frozen=True)
class Ray:
    """Executes runs as Ray tasks. It needs `hcddl[ray]` on every node, but no shared file system.

    Attributes:
        address: `auto`, `HOST:PORT` or `ray://HOST:PORT`. Default: `RAY_ADDRESS`, or else a new local instance.
        cpus_per_run: The CPUs that a run requests, and its number of threads.
        gpus_per_run: The GPUs that a run requests; may be a fraction of one.
        ship: Further files and folders that your code reads by relative paths.
    """

    address: str | None = None
    cpus_per_run: int = 1
    gpus_per_run: float = 0
    ship: Sequence[str | os.PathLike[str]] = ()


@dataclass(frozen=True)
class Slurm:
    """Executes runs as a Slurm job array. All nodes must share `out`, the data and this Python environment.

    Attributes:
        sbatch: Options for `sbatch`, as in `["--partition=short", "--time=2:00:00"]`.
        cpus_per_run: The CPUs that a run requests, and its number of threads.
        gpus_per_run: The GPUs that a run requests.
    """

    sbatch: Sequence[str] = ()
    cpus_per_run: int = 1
    gpus_per_run: int = 0


@dataclass(frozen=True)
class Devices:
    """Deploys the runs of a study one after another, and measures their times.

    Attributes:
        inventory: An Ansible inventory, or hosts separated by commas. Default: processes on this machine.
        python: The hosts' interpreter.
        requirements: A pip requirements file, from which each host gets a virtual environment.
    """

    inventory: str | os.PathLike[str] | None = None
    python: str | None = None
    requirements: str | os.PathLike[str] | None = None


def encode(on: str | Ray | Slurm | Devices | None, is_temporary: bool = False) -> str:
    """The JSON of `app::Engine`. `is_temporary` says that the user has named no output directory."""
    if on is None or on == "local":
        return json.dumps("local")
    if isinstance(on, Devices):
        if is_temporary:
            raise HcddlError("a study on devices needs `out`, from which it continues and stops its nodes")
        return json.dumps({"devices": vars(on)}, default=os.fspath)
    engine = Ray() if on == "ray" else Slurm() if on == "slurm" else on
    if not isinstance(engine, (Ray, Slurm)):
        raise HcddlError(f'`on`: expected "local", "ray", "slurm", or a hcddl.Ray, Slurm or Devices, found {on!r}')
    node = {name: _number(name, getattr(engine, name)) for name in ("cpus_per_run", "gpus_per_run")}
    if isinstance(engine, Ray):
        _refuse_second_instance(engine)
        return json.dumps({"ray": {"address": engine.address, "ship": _strings(engine.ship), "node": node}})
    if is_temporary:
        raise HcddlError("Slurm needs `out`, a directory that all nodes share")
    return json.dumps({"slurm": {"sbatch": _strings(engine.sbatch), "node": node}})


def _refuse_second_instance(engine: Ray) -> None:
    """The driver is another process, so it would silently ignore the cluster of the user's `ray.init`."""
    is_connected = getattr(sys.modules.get("ray"), "is_initialized", bool)
    if engine.address is None and not os.environ.get("RAY_ADDRESS") and is_connected():
        raise HcddlError(
            "hcddl does not share the connection of `ray.init`; name its cluster with `on=hcddl.Ray(address)`, "
            'or start another instance with `on=hcddl.Ray("local")`'
        )


def _number(name: str, value: Any) -> float:
    if not isinstance(value, numbers.Real) or not 0 <= (number := float(value)) <= 1024:
        raise HcddlError(f"`{name}`: expected a number from 0 to 1024, found {value!r}")
    return int(number) if number.is_integer() else number


def _strings(values: Any) -> list[str]:
    return [os.fspath(value) for value in ([values] if isinstance(values, (str, os.PathLike)) else values)]
