#!/usr/bin/env python3
"""Stores the files that the program of a release writes, for the compatibility tests.

    python3 tests/compat/store.py target/release/hcddl 0.2.0 --source .

Then add the name to RELEASES in mod.rs. Runs are really interrupted, so no two calls write the same bytes.
Files that are stored already are kept. The TLS keys and tokens among the files protect nothing.
"""

import argparse
import json
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

HERE = Path(__file__).resolve().parent
# These replace the temporary folder and the program's path in text files. Nothing else is edited.
NEUTRAL_FOLDER = b"/nonexistent/work"
NEUTRAL_PROGRAM = b"/nonexistent/bin/hcddl"
TEXT_SUFFIXES = {".json", ".jsonl", ".yml", ".txt", ".csv"}
DEPLOYED_SCENARIOS = ("sync", "async_tree", "async_under_sync")
# Paced steps leave time to stop a run between its first checkpoint and its end.
DEPLOYED_SETTINGS = (
    "training.rounds=30",
    "evaluation.every=5",
    "devices.workers=fixed(200ms)",
    "deploy={paced: true, threads: 1, checkpoint_every: 4}",
)
EXIT_INTERRUPTED = 130
ATTEMPTS = 80
PATIENCE_S = 300


class StoreError(Exception):
    """The program did not write what should be stored."""


@dataclass(frozen=True)
class Workspace:
    """A temporary folder in which the release's program runs."""

    program: Path
    folder: Path

    def start(self, *args: str) -> "subprocess.Popen[str]":
        return subprocess.Popen(
            ["hcddl", *args],
            executable=self.program,
            cwd=self.folder,
            env={"PATH": "/usr/bin:/bin", "HOME": str(self.folder)},
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )

    def run(self, *args: str) -> str:
        process = self.start(*args)
        output, _ = process.communicate()
        if process.returncode != 0:
            raise StoreError(f"`hcddl {' '.join(args)}` ended with {process.returncode}:\n{output}")
        return output

    def interrupt(self, args: list[str], ready: Callable[[], bool], delay_s: float = 0) -> int:
        """Presses Ctrl-C `delay_s` after `ready` holds, and returns the exit code."""
        process = self.start(*args)
        try:
            wait_until(lambda: process.poll() is not None or ready())
            time.sleep(delay_s)
        finally:
            process.send_signal(signal.SIGINT)
            process.communicate()
        return process.returncode

    def keep(self, name: str, target: Path) -> None:
        """Moves a file or directory to `target`, without this machine's paths."""
        source = self.folder / name
        for path in [source, *source.rglob("*")]:
            if path.is_file() and not path.is_symlink():
                self.neutralise(path)
        target.parent.mkdir(parents=True, exist_ok=True)
        shutil.move(source, target)
        print(f"stored {target}", flush=True)

    def neutralise(self, path: Path) -> None:
        written = path.read_bytes()
        neutral = written.replace(bytes(self.program), NEUTRAL_PROGRAM).replace(bytes(self.folder), NEUTRAL_FOLDER)
        if neutral == written:
            return
        if path.suffix not in TEXT_SUFFIXES:
            raise StoreError(f"the binary file {path.name} holds a path of this machine")
        path.write_bytes(neutral)


@dataclass(frozen=True)
class Release:
    """A program, the scenarios that it runs, and the folder for its files."""

    program: Path
    scenarios: list[Path]
    deployed: list[str]
    out: Path

    @contextmanager
    def workspace(self, *inputs: Path) -> Iterator[Workspace]:
        with tempfile.TemporaryDirectory() as folder:
            for path in inputs:
                shutil.copy(path, folder)
            yield Workspace(self.program, Path(folder).resolve())

    def accepts(self, scenario: Path) -> bool:
        with self.workspace(scenario) as space:
            try:
                space.run("check", scenario.name)
            except StoreError as refusal:
                print(f"left out {scenario.name}: {refusal}", flush=True)
                return False
        return True


def wait_until(holds: Callable[[], bool]) -> None:
    deadline = time.monotonic() + PATIENCE_S
    while not holds():
        if time.monotonic() > deadline:
            raise StoreError(f"the program made no progress for {PATIENCE_S} s")
        time.sleep(0.0005)


def commits(path: Path) -> int:
    """The commits that a summary or progress file counts; 0 before it is written."""
    return int(json.loads(path.read_text())["commits"]) if path.is_file() else 0


def interrupt_midway(space: Workspace, args: list[str], total: int) -> None:
    """Searches for a delay after which Ctrl-C leaves `run` well between its start and its end."""
    run, delay_s = space.folder / "run", 0.005
    for _ in range(ATTEMPTS):
        shutil.rmtree(run, ignore_errors=True)
        code = space.interrupt(args, (run / "repeat.json").exists, delay_s)
        share = commits(run / "summary.json") / total
        if code == EXIT_INTERRUPTED and 0.15 <= share <= 0.85 and (run / "checkpoint.bin").is_file():
            return
        delay_s *= 1.5 if share < 0.5 else 0.6
    raise StoreError(f"could not interrupt `hcddl {' '.join(args)}` midway; give the scenario more rounds")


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


def stop_midway(space: Workspace, args: list[str]) -> None:
    """Leaves a stopped deployment in `run`, with the host's files, pushed data included, in `run/local`."""
    space.run(*args, "--detach")
    root = next(space.folder.glob("run/local/runs/*")) / "nodes/global"
    try:
        wait_until(lambda: commits(root / "progress.json") >= 6 and (root / "checkpoint.bin").is_file())
    finally:
        space.run("deploy", "stop", "run")
    if commits(root / "progress.json") > 25:
        raise StoreError("the deployed run was stopped too late; try again on a less busy machine")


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


def store_study(release: Release) -> None:
    if (release.out / "study").exists():
        return
    with release.workspace(HERE / "study.yml") as space:

        def runs_done(name: str) -> int:
            path = space.folder / name / "finished.jsonl"
            return path.read_bytes().count(b"\n") if path.is_file() else 0

        args = ["study", "study.yml", "--threads", "1", "--quiet", "--out"]
        space.run(*args, "whole")
        for _ in range(ATTEMPTS):
            shutil.rmtree(space.folder / "half", ignore_errors=True)
            space.interrupt([*args, "half"], lambda: runs_done("half") >= 2)
            if 2 <= runs_done("half") <= runs_done("whole") - 2:
                break
        else:
            raise StoreError("could not interrupt the study midway; give its scenario more rounds")
        for name in ("study.yml", "whole", "half"):
            space.keep(name, release.out / "study" / name)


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


PARTS = {
    "sim": store_simulations,
    "study": store_study,
    "tokens": store_tokens,
    "deployed": store_deployments,
    "device": store_device_table,
}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path, help="the release's hcddl")
    parser.add_argument("release", help="its version or commit")
    parser.add_argument("--source", type=Path, help="its source tree: also store its public names and examples")
    parser.add_argument("--only", nargs="+", choices=PARTS, default=list(PARTS), help="store only these parts")
    parser.add_argument("--scenarios", nargs="+", type=Path, default=[HERE / "scenarios"], help="files or folders")
    parser.add_argument("--deploy", nargs="+", default=DEPLOYED_SCENARIOS, help="names of the scenarios to deploy")
    parser.add_argument("--out", type=Path, help="where to write [default: tests/compat/RELEASE]")
    args = parser.parse_args()
    scenarios = [file for path in args.scenarios for file in (sorted(path.glob("*.yml")) if path.is_dir() else [path])]
    release = Release(args.program.resolve(), scenarios, list(args.deploy), args.out or HERE / args.release)
    try:
        for part in args.only:
            PARTS[part](release)
        if args.source:
            script = HERE.parent / "interface/add_release.py"
            subprocess.run([sys.executable, script, args.release, args.source, release.program], check=True)
    except (StoreError, OSError, subprocess.CalledProcessError) as error:
        sys.exit(f"error: {error}")


if __name__ == "__main__":
    main()
