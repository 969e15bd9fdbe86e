"""Settings of all tests."""

import os
import random
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest

ROOT = Path(__file__).parents[2]

os.environ["FLWR_TELEMETRY_ENABLED"] = "0"
# Keeps JAX from probing for accelerators.
os.environ.setdefault("JAX_PLATFORMS", "cpu")


@pytest.fixture(autouse=True)
def unseeded():
    """Runs follow the seeds of their script, so one test's must not reach the next."""
    random.seed()
    np.random.seed()
    if torch := sys.modules.get("torch"):
        torch.manual_seed(2**40)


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


# Each case of these files starts Flower, PyTorch or pip, for seconds.
SAMPLED = ("test_flower", "test_finetune", "test_devices", "test_counted_work", "test_torch_learner")


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items):
    """Marks all but the first and the last case of their parametrised tests as slow."""
    cases = {}
    for item in items:
        if item.path.name.startswith(SAMPLED) and not item.get_closest_marker("slow"):
            cases.setdefault((item.path, item.originalname), []).append(item)
    for same in cases.values():
        for item in same[1:-1]:
            item.add_marker(pytest.mark.slow)
