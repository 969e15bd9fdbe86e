"""Builds the how-to's tests in a crate outside the workspace, checks them, and measures their cost.

With a release program, it also compares the quickstart's test with `hcddl test`; the two take turns.
"""

import argparse
import json
import os
import re
import resource
import shutil
import statistics
import subprocess
import tempfile
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
PAGE = (ROOT / "docs/how-to/write-tests.md").read_text()
PACKAGES_MAX = 170
# A user has none of the gate's settings, and no C compiler is to be found. The linker does not depend on CC.
ENVIRONMENT = {
    name: value
    for name, value in os.environ.items()
    if not name.startswith(("CARGO_PROFILE", "CARGO_TARGET_DIR", "CARGO_INCREMENTAL", "RUSTC_WRAPPER"))
} | {"CC": "false", "CXX": "false"}


def run(crate: Path, *command: str | Path, code: int = 0) -> subprocess.CompletedProcess[str]:
    result = subprocess.run(command, cwd=crate, env=ENVIRONMENT, capture_output=True, text=True, check=False)
    require(result.returncode == code, f"{command} ended with {result.returncode}:\n{result.stderr}")
    return result


def require(holds: bool, otherwise: str) -> None:
    if not holds:
        raise SystemExit(f"error: {otherwise}")


def write_crate(crate: Path, has_profile: bool) -> None:
    [manifest] = re.findall(r"```toml\n(.*?)```", PAGE, re.DOTALL)
    manifest = manifest.replace("../hcddl", str(ROOT))
    package = '[package]\nname = "user"\nedition = "2024"\n'
    (crate / "Cargo.toml").write_text(package + (manifest if has_profile else manifest.partition("[profile")[0]))
    (crate / "tests").mkdir(exist_ok=True)
    (crate / "tests/simulations.rs").write_text("".join(re.findall(r"```rust\n(.*?)```", PAGE, re.DOTALL)))
    shutil.copytree(ROOT / "scenarios", crate / "scenarios", dirs_exist_ok=True)
    [digest] = re.findall(r"weight digest +(\w+)", PAGE)
    scenario = crate / "scenarios/quickstart.yml"
    scenario.write_text(scenario.read_text().replace("expect:", f"expect:\n  weight_digest: {digest}"))
    shutil.copy(scenario, crate / "scenario.yml")


def build(crate: Path) -> Path:
    """Returns the test program."""
    output = run(crate, "cargo", "test", "--no-run", "--message-format=json").stdout
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    artifacts = [one for one in map(json.loads, output.splitlines()) if one["reason"] == "compiler-artifact"]
    packages = len({one["package_id"] for one in artifacts})
    size = run(crate, "du", "-sh", "target").stdout.split()[0]
    print(f"build: {packages} packages, {(usage.ru_utime + usage.ru_stime) / 60:.1f} CPU minutes, {size}")
    require(packages <= PACKAGES_MAX, f"more than {PACKAGES_MAX} packages")
    return Path(artifacts[-1]["executable"])


def check(crate: Path, tests: Path, has_profile: bool) -> None:
    files = sorted(crate.rglob("*"))
    result = run(crate, tests, code=101)
    [line] = re.findall(r"repeat: .*", PAGE)
    require("2 passed; 1 failed" in result.stdout and line in result.stdout, f"the page says otherwise:{result.stdout}")
    require(result.stderr.count("[profile.dev") == (0 if has_profile else 1), f"wrong advice: {result.stderr}")
    require(sorted(crate.rglob("*")) == files, "the tests wrote files")
    print("the quickstart has the page's digest, and the planted bug is found")


def compare(crate: Path, tests: Path, program: Path, turns: int) -> None:
    def seconds(*command: str | Path) -> float:
        start = time.perf_counter()
        run(crate, *command)
        return time.perf_counter() - start

    pairs = [(seconds(tests, "quickstart"), seconds(program, "test", "scenarios/quickstart.yml")) for _ in range(turns)]
    own, release = map(statistics.median, zip(*pairs, strict=True))
    ratios = sorted(first / second for first, second in pairs)
    ratio = f"{statistics.median(ratios):.1f} ({ratios[0]:.1f} to {ratios[-1]:.1f})"
    print(f"test: {own:.3f} s, release program: {release:.3f} s, ratio {ratio}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path, nargs="?", help="a release build of hcddl")
    parser.add_argument("--no-profile", action="store_true", help="leave out the profile lines")
    parser.add_argument("--keep", type=Path, help="build in this folder, and keep it")
    parser.add_argument("--turns", type=int, default=9)
    args = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        crate = args.keep or Path(folder)
        crate.mkdir(exist_ok=True)
        write_crate(crate, not args.no_profile)
        tests = build(crate)
        check(crate, tests, not args.no_profile)
        if args.program:
            compare(crate, tests, args.program.resolve(), args.turns)


if __name__ == "__main__":
    main()
