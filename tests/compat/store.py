#!/usr/bin/env python3
"""Stores the files that the program of a release writes, for the compatibility tests.

    python3 tests/compat/store.py target/release/hcddl 0.4.0 --python venv/bin/hcddl --source .

Then add the name to RELEASES in mod.rs. Runs are really interrupted, so no two calls write the same bytes.
Files that are stored already are kept. The TLS keys and tokens among the files protect nothing.
"""

import argparse
import gzip
import shutil
import subprocess
import sys
import tarfile
import tempfile
from collections.abc import Callable
from functools import partial
from pathlib import Path

from algorithms import store_algorithms
from federation import store_federation
from projects import store_projects, store_python, store_search
from services import store_services
from workspace import ATTEMPTS, DEPLOYED_SETTINGS, Release, StoreError, commits, interrupt_midway, stop_midway

HERE = Path(__file__).resolve().parent
DEPLOYED_SCENARIOS = ("sync", "async_tree", "async_stale_tree", "async_under_sync")


def store_simulations(release: Release) -> None:
    for scenario in release.scenarios:
        finished, interrupted = (release.out / kind / scenario.stem for kind in ("finished", "interrupted"))
        if interrupted.exists() or not release.accepts(scenario):
            continue
        with release.workspace(scenario) as space:
            args = ["sim", scenario.name, "--threads", "1", "--quiet"]
            space.run(*args, "--no-timeline", "--out", "whole")
            # A timeline is larger than all other files together, so only one run has it.
            timeline = [] if scenario.stem == "sync" else ["--no-timeline"]
            interrupt_midway(space, [*args, *timeline, "--out", "run"], commits(space.folder / "whole/summary.json"))
            if not finished.exists():
                space.keep("whole", finished)
            space.keep("run", interrupted)


def store_deployments(release: Release) -> None:
    for scenario in release.scenarios:
        if scenario.stem not in release.deployed or not release.accepts(scenario):
            continue
        kinds = ("finished", "interrupted", "resumed")
        finished, interrupted, resumed = (release.out / "deployed" / kind / scenario.stem for kind in kinds)
        args = ["deploy", scenario.name, "--local", "--out", "run", *(f"--set={item}" for item in DEPLOYED_SETTINGS)]
        with release.workspace(scenario) as space:
            if not finished.exists():
                space.run(*args)
                space.keep("run", finished)
            if not interrupted.exists():
                stop_midway(space, args)
                shutil.copytree(space.folder / "run", space.folder / "stopped", symlinks=True)
                # Restarted workers draw new batches, so the reference is the release's own resume.
                space.run("deploy", "--resume", "run")
                space.keep("stopped", interrupted)
                space.keep("run/summary.json", resumed / "summary.json")


def store_study(release: Release, study: str = "study") -> None:
    if (release.out / study).exists():
        return
    with release.workspace(HERE / f"{study}.yml") as space:

        def runs_done(name: str) -> int:
            path = space.folder / name / "finished.jsonl"
            return path.read_bytes().count(b"\n") if path.is_file() else 0

        args = ["study", f"{study}.yml", "--threads", "1", "--quiet", "--out"]
        space.run(*args, "whole")
        for _ in range(ATTEMPTS):
            shutil.rmtree(space.folder / "half", ignore_errors=True)
            space.interrupt([*args, "half"], lambda: runs_done("half") >= 2)
            if 2 <= runs_done("half") <= runs_done("whole") - 2:
                break
        else:
            raise StoreError("could not interrupt the study midway; give its scenario more rounds")
        for name in (f"{study}.yml", "whole", "half"):
            space.keep(name, release.out / study / name)


def store_grown_study(release: Release) -> None:
    """Stores a tuned study that has gained a method and a seed."""
    if (release.out / "grown").exists():
        return
    with release.workspace(HERE / "tuned.yml") as space:
        file, args = space.folder / "tuned.yml", ["study", "tuned.yml", "--threads", "1", "--quiet", "--out", "whole"]
        space.run(*args)
        grown = file.read_text().replace("[fedavg, fedasync]", "[fedavg, fedbuff(2), fedasync]")
        file.write_text(grown.replace("interleaving: 3", "interleaving: 4"))
        space.run(*args)
        for name in ("tuned.yml", "whole"):
            space.keep(name, release.out / "grown" / name)


def store_tokens(release: Release) -> None:
    with release.workspace() as space:
        if not (release.out / "tokens").exists():
            space.run("deploy", "token", "tokens")
            space.keep("tokens", release.out / "tokens")


def store_device_table(release: Release) -> None:
    with release.workspace() as space:
        if not (release.out / "device.json").exists() and "--passes" in space.run("profile", "--help"):
            space.run("profile", "--device", "--passes", "1", "--out", "device.json")
            space.keep("device.json", release.out / "device.json")


PARTS: dict[str, Callable[[Release], None]] = {
    "sim": store_simulations,
    "study": store_study,
    "tuned": partial(store_study, study="tuned"),
    "grown": store_grown_study,
    "tokens": store_tokens,
    "deployed": store_deployments,
    "device": store_device_table,
    "projects": store_projects,
    "tune": store_search,
    "federation": store_federation,
    "python": store_python,
    "algorithms": store_algorithms,
    "services": store_services,
}


def pack(folder: Path, archive: Path) -> None:
    def anonymous(entry: tarfile.TarInfo) -> tarfile.TarInfo:
        return entry.replace(uid=0, gid=0, uname="", gname="", mtime=0, deep=False)

    archive.parent.mkdir(parents=True, exist_ok=True)
    with gzip.GzipFile(archive, "wb", mtime=0) as packed, tarfile.open(fileobj=packed, mode="w") as tar:
        for path in sorted(folder.iterdir()):
            tar.add(path, path.name, filter=anonymous)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path, help="the release's hcddl")
    parser.add_argument("release", help="its version or commit")
    parser.add_argument("--source", type=Path, help="its source tree: also store its public names and examples")
    parser.add_argument("--python", type=Path, help="the hcddl of its Python package: also store a run with Python")
    parser.add_argument("--only", nargs="+", choices=PARTS, default=list(PARTS), help="store only these parts")
    parser.add_argument("--scenarios", nargs="+", type=Path, default=[HERE / "scenarios"], help="files or folders")
    parser.add_argument("--deploy", nargs="+", default=DEPLOYED_SCENARIOS, help="names of the scenarios to deploy")
    parser.add_argument("--out", type=Path, help="the archive [default: tests/compat/releases/RELEASE.tar.gz]")
    args = parser.parse_args()
    scenarios = [file for path in args.scenarios for file in (sorted(path.glob("*.yml")) if path.is_dir() else [path])]
    archive = args.out or HERE / f"releases/{args.release}.tar.gz"
    try:
        with tempfile.TemporaryDirectory() as folder:
            python = args.python and args.python.resolve()
            release = Release(args.program.resolve(), scenarios, list(args.deploy), Path(folder), python)
            if archive.exists():
                shutil.unpack_archive(archive, folder, filter="data")
            for part in args.only:
                PARTS[part](release)
                pack(release.out, archive)
        if args.source:
            script = HERE.parent / "interface/add_release.py"
            subprocess.run([sys.executable, script, args.release, args.source, release.program], check=True)
    except (StoreError, OSError, subprocess.CalledProcessError) as error:
        sys.exit(f"error: {error}")


if __name__ == "__main__":
    main()
