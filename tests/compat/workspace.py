"""Runs and interrupts the program of a release."""

import json
import shutil
import signal
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

# These replace the temporary folder and the program's path in text files. Nothing else is edited.
NEUTRAL_FOLDER = b"/nonexistent/work"
NEUTRAL_PROGRAM = b"/nonexistent/bin/hcddl"
TEXT_SUFFIXES = {".json", ".jsonl", ".yml", ".txt", ".csv"}
# Paced steps leave time to stop a run between its first checkpoint and its end.
DEPLOYED_SETTINGS = (
    "training.rounds=30",
    "evaluation.every=5",
    "devices.workers=fixed(200ms)",
    "deploy={paced: true, threads: 1, checkpoint_every: 4}",
)
MODEL_CACHES = {"HF_HUB_CACHE": "hub", "HF_ASSETS_CACHE": "assets", "HF_HUB_OFFLINE": "1"}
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
    search_path: str = "/usr/bin:/bin"
    # The Python file that stored runs may execute.
    components: str | None = None

    def start(self, *args: str) -> "subprocess.Popen[str]":
        allowed = {"HCDDL_PYTHON": self.components} if self.components else {}
        return subprocess.Popen(
            ["hcddl", *args],
            executable=self.program,
            cwd=self.folder,
            env={"PATH": self.search_path, "HOME": str(self.folder), **MODEL_CACHES, **allowed},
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
    # The `hcddl` command of its Python package.
    python: Path | None = None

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
