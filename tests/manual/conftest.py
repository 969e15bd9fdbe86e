"""A user's shell with the debug build installed. Nothing is compiled here."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
from pages import ROOT, UPDATE, name, read

FINDINGS = "never contributed|never fired|changed no message|made no job fail|partial|without their local"
FINDINGS += "|tier (had|rejected|dropped)|the final (accuracy|loss)|invalid verdict|no better than|never predicts"
BAD_ADVICE = f"warning: .*(has no effect|unequal work|{FINDINGS})"


def pytest_addoption(parser):
    parser.addoption("--update", action="store_true", help="rewrite quoted outputs and generated pages")


@pytest.fixture(scope="session")
def environment(tmp_path_factory):
    program = Path(os.environ.get("HCDDL_BIN", ROOT / "target/debug/hcddl")).resolve()
    module = program.parent / "deps/lib_hcddl.so"
    assert program.exists() and module.exists(), "build them with `cargo build -p hcddl -p hcddl-python`"
    home = tmp_path_factory.mktemp("home")
    package = home / "lib/hcddl"
    package.mkdir(parents=True)
    for source in [*(ROOT / "python/hcddl").glob("*.py"), ROOT / "python/hcddl/algorithms"]:
        (package / source.name).symlink_to(source)
    (package / "_hcddl.abi3.so").symlink_to(module)
    return {
        "PATH": os.pathsep.join([str(program.parent), str(Path(sys.executable).parent), os.environ["PATH"]]),
        "HOME": str(home),
        "LANG": "C.UTF-8",
        "PYTHONPATH": str(package.parent),
        "OMP_NUM_THREADS": "1",
        "FLWR_TELEMETRY_ENABLED": "0",
    }


@pytest.fixture
def shell(environment, tmp_path):
    """Runs a command in the test's own directory. Returns stdout, or stderr where a failure is expected."""
    for folder in ["scenarios", "topologies"]:
        (tmp_path / folder).symlink_to(ROOT / folder)

    def run(command, code=0):
        ended = subprocess.run(
            ["bash", "-o", "pipefail", "-c", command],
            cwd=tmp_path,
            env=environment,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            encoding="utf-8",
            timeout=300,
            check=False,
        )
        print(f"$ {command}\n{ended.stderr}{ended.stdout}")
        assert ended.returncode == code, f"{command}\n{ended.stderr}"
        warns = re.search(BAD_ADVICE, ended.stderr) is not None
        assert warns == ("# warns" in command), f"check the warnings of {command}\n{ended.stderr}"
        return ended.stderr if code else ended.stdout

    return run


@pytest.fixture
def keep_current(request):
    """Compares a page with what it should say, or rewrites it under --update."""

    def compare(page, text):
        if request.config.getoption("--update"):
            page.write_text(text, encoding="utf-8")
        assert read(page) == text, f"{name(page)} is out of date; {UPDATE}"

    return compare
