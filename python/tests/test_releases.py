"""The names, arguments and examples of every release keep working. tests/interface/add_release.py records them."""

import inspect
import pkgutil
import subprocess
import sys
from pathlib import Path

import pytest

RELEASES = Path(__file__).parents[2] / "tests/interface/releases"
NAMES = sorted({line for path in RELEASES.glob("*/python.txt") for line in path.read_text().splitlines()})
# Releases that share an example need it run only once.
EXAMPLES = list({path.read_text(): path for path in sorted(RELEASES.glob("*/*.py"))}.values())


def check_arguments(function, recorded):
    parameters = [one for one in inspect.signature(function).parameters.values() if one.name not in ("self", "cls")]
    stars = {inspect.Parameter.VAR_POSITIONAL: "*", inspect.Parameter.VAR_KEYWORD: "**"}
    names = [argument.rstrip("=") for argument in recorded]
    assert set(names) - {"*"} <= {stars.get(one.kind, "") + one.name for one in parameters}, function
    count = next((i for i, name in enumerate(names) if name.startswith("*")), len(names))
    assert [one.name for one in parameters if one.kind != one.KEYWORD_ONLY][:count] == names[:count], function
    required = {one.name for one in parameters if one.default is one.empty and one.kind not in stars}
    assert required <= set(recorded), function


@pytest.mark.parametrize("module", sorted({line.partition(":")[0] for line in NAMES}))
def test_names_and_arguments_are_kept(module):
    for path, *arguments in (line.split() for line in NAMES if line.startswith(f"{module}:")):
        owner_name, _, name = path.partition(":")[2].rpartition(".")
        owner = pkgutil.resolve_name(f"{module}:{owner_name}")
        assert hasattr(owner, name) or name in getattr(owner, "__annotations__", {}), path
        if arguments:
            check_arguments(getattr(owner, name), arguments)


@pytest.mark.parametrize("changed", [lambda a: 0, lambda a, b: 0, lambda a, c=0, b=0: 0, lambda a, *, b=0: 0])
def test_an_incompatible_signature_is_detected(changed):
    check_arguments(lambda a, b=0, c=0: 0, ["a", "b="])
    with pytest.raises(AssertionError):
        check_arguments(changed, ["a", "b="])


@pytest.mark.parametrize("example", EXAMPLES, ids=lambda path: f"{path.parent.name}-{path.stem}")
def test_released_examples_run(example, tmp_path):
    done = subprocess.run([sys.executable, example], capture_output=True, text=True, cwd=tmp_path, check=False)
    assert done.returncode == 0, done.stderr
    assert done.stdout
