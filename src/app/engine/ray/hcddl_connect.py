"""Joins a Ray cluster, or starts an instance that never leaves this machine."""

from __future__ import annotations

import importlib
import os
import secrets
import socket
import sys
from typing import Any
from unittest import mock
from urllib.parse import urlsplit


class InvalidError(Exception):
    """A mistake in the options or the installation."""


def start_local() -> None:
    # Ray reads these when it is imported.
    os.environ.update(
        RAY_USAGE_STATS_ENABLED="0",
        # Binds to loopback, instead of looking for the interface that leads to the internet.
        RAY_ENABLE_WINDOWS_OR_OSX_CLUSTER="0",
        # Other users of this machine could otherwise submit tasks.
        RAY_AUTH_MODE="token",
        RAY_AUTH_TOKEN=secrets.token_hex(32),
    )
    ray = _import_ray()
    # Even without the dashboard and usage statistics, the API server asks the clouds' metadata services where it
    # runs, and no option stops that. The detection of TPUs asks Google's.
    with mock.patch("ray._private.node.Node.start_api_server"):
        ray.init(address="local", include_dashboard=False, resources={"TPU": 0}, log_to_driver=False)


def join(address: str) -> None:
    endpoint = None if address == "auto" else _endpoint(address)
    try:
        if endpoint:
            # Ray would keep trying for many minutes.
            socket.create_connection(endpoint, timeout=10).close()
        _import_ray().init(address=address, log_to_driver=False)
    except OSError as error:
        raise ConnectionError(unreachable(address, str(error).strip())) from error


def unreachable(address: str, why: str) -> str:
    return f"cannot reach the Ray cluster at `{address}`: {why}; check --address and `ray status`"


def _endpoint(address: str) -> tuple[str, int]:
    try:
        url = urlsplit(address if "://" in address else f"//{address}")
        if url.scheme in ("", "ray") and url.hostname and url.port:
            return url.hostname, url.port
    except ValueError:
        pass
    raise InvalidError(f"--address or RAY_ADDRESS: expected auto, HOST:6379 or ray://HOST:10001, found `{address}`")


def _import_ray() -> Any:
    # Under `uv run`, Ray would send the whole working directory.
    os.environ.setdefault("RAY_ENABLE_UV_RUN_RUNTIME_ENV", "0")
    try:
        # A submodule, because any folder called `ray` would pass for the package.
        importlib.import_module("ray.exceptions")
    except ImportError as error:
        advice = "run `pip install 'ray[client]'` (the extra hcddl[ray]), or name another Python with --python"
        raise InvalidError(f"{sys.executable} cannot import Ray: {error}; {advice}") from error
    return sys.modules["ray"]
