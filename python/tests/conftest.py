"""Settings of all tests."""

import os
import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]

os.environ["FLWR_TELEMETRY_ENABLED"] = "0"
# Keeps JAX from probing for accelerators.
os.environ.setdefault("JAX_PLATFORMS", "cpu")


@pytest.fixture
def scenarios() -> Path:
    """The scenarios of the repository."""
    return ROOT / "scenarios"


@pytest.fixture
def program():
    """Runs the program itself and returns what it prints."""
    path = os.environ.get("HCDDL_BIN")
    if not path:
        pytest.skip("HCDDL_BIN does not name the program `hcddl`")
    return lambda *arguments: subprocess.run([path, *arguments], check=True, capture_output=True, text=True).stdout
