"""The commands of the program as functions: the same simulator, hence the same results to the bit."""

from __future__ import annotations

import asyncio
import contextlib
import functools
import json
import os
import sys
import threading
import weakref
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, TypeVar, Union

import numpy as np

from . import _extend, _hcddl, _jobs, _script_seeds, _view
from ._engines import Devices, Ray, Slurm, encode
from ._errors import HcddlError, speaking_of_arguments, warn, with_arguments
from ._extend import keep, named, release
from ._results import Exploration, Kept, Run, Study
from ._scenario_code import import_for_source
from .trackers import Tracker, track

Source = Union[str, os.PathLike, Mapping[str, Any]]
_T = TypeVar("_T")
# What stops the commands of this thread, if anything but Ctrl-C does, and what runs its next Flower app.
_here = threading.local()


def command(*arguments: str, text: str | None = None) -> str:
    """Runs `hcddl ARGUMENTS...` and returns its output.

    Components registered in Python can be used by name.

    Raises:
        ScenarioError: A file is invalid; the error gives the location.
        HcddlError: The command failed for another reason.
    """
    ending, results, notes = _hcddl.command([str(word) for word in arguments], text, getattr(_here, "stop", None))
    for kind, note in notes:
        if kind == "warning":
            warn(note)
    if ending != "done":
        raise HcddlError(results.strip() or f"`hcddl {' '.join(map(str, arguments))}` has {ending}")
    return results


def _call(function: Callable[..., tuple[_T, list[str]]], *arguments: Any) -> _T:
    """Calls the library, and issues its warnings at the user's line."""
    with speaking_of_arguments():
        result, messages = function(*arguments, getattr(_here, "stop", None))
    for message in messages:
        warn(with_arguments(message))
    return result


def _unsigned(name: str, value: Any) -> int:
    """Accepts integers of Python and NumPy, and their decimal text."""
    with contextlib.suppress(ValueError):
        if 0 <= (number := int(str(value))) < 2**64:
            return number
    raise HcddlError(f"{name}: expected a non-negative 64-bit integer, found {value!r}")


def _source(source: Source) -> tuple[str, str | None]:
    """The scenario's path, or `-` and its text. Imports the Python file that it names."""
    path, text = _path_or_text(source)
    import_for_source(path, text)
    return path, text


def _path_or_text(source: Source) -> tuple[str, str | None]:
    if isinstance(source, Mapping):
        return "-", json.dumps(source, default=_plain, ensure_ascii=False)
    text = os.fspath(source)
    if isinstance(source, str) and ("\n" in text or ": " in text):
        return "-", text
    return text, None


def _changes(changes: Mapping[str, Any] | None) -> list[str]:
    return [f"{key}={json.dumps(value, default=_plain, ensure_ascii=False)}" for key, value in (changes or {}).items()]


def _plain(value: Any) -> Any:
    """What JSON makes of numbers and arrays of NumPy, of paths and of policies."""
    if isinstance(value, (np.ndarray, np.generic)):
        return value.tolist()
    if isinstance(value, os.PathLike):
        return os.fspath(value)
    if isinstance(value, type) and issubclass(value, _extend.Policy):
        return _extend.lasting_name("policies", value)
    raise TypeError(f"expected a number, a text, a list or a dictionary, found {value!r}")


def _store_state_dicts(value: Any, out: Path, path: str = "") -> Any:
    """Replaces a state dict at `training.init_from` with a file."""
    if not isinstance(value, Mapping) or path not in ("", ".training", ".training.init_from"):
        return value
    if path != ".training.init_from":
        return {key: _store_state_dicts(item, out, f"{path}.{key}") for key, item in value.items()}
    from ._torch_weights import save_beside

    return save_beside(out, value)


_KEYS = {
    "policies": "tiers.global.policy", "folds": "tiers.global.aggregator", "models": "model", "data": "data", "learners": "learner",
}


def _named(names: contextlib.ExitStack, **things: Any) -> dict[str, Any]:
    """The scenario keys that select these components, which keep their names until `names` is closed."""
    return {_KEYS[kind]: names.enter_context(named(kind, thing)) for kind, thing in things.items() if thing is not None}


def _has_seed(source: tuple[str, str | None], changes: Mapping[str, Any]) -> bool:
    return any(_hcddl.is_written(source, _changes(changes), key) for key in ("seed", "seeds"))


def _seed_of_script(source: tuple[str, str | None], changes: Mapping[str, Any], learner: Any) -> int | None:
    """A PyTorch learner follows `torch.manual_seed`, unless the scenario has seeds."""
    if not hasattr(learner, "_task") or _has_seed(source, changes):
        return None
    # A job of another run may have its own seed in the generator.
    with _jobs._generators:
        return _script_seeds.of_torch()


def simulate(
    scenario: Source,
    *,
    set: Mapping[str, Any] | None = None,
    seed: int | None = None,
    threads: int = 0,
    out: str | os.PathLike | None = None,
    timing_only: bool = False,
    timeline: bool = True,
    progress: bool = False,
    view: bool = False,
    policy: Any = None,
    aggregator: Any = None,
    model: Any = None,
    data: Any = None,
    learner: Any = None,
    dataset: Any = None,
    init_from: Mapping[str, Any] | str | os.PathLike | None = None,
    on_round: Callable[[dict[str, float]], Any] | None = None,
    tensorboard: bool = False,
    trackers: Tracker | Sequence[Tracker] = (),
    check: bool = False,
) -> Run:
    """Simulates a scenario in virtual time.

    The same scenario and seed give bit-identical weights, here and with `hcddl sim`, for any number of threads.

    Args:
        scenario: A path, YAML text, a dictionary or a `hcddl.Scenario`. Paths in a text or dictionary start from the working
            directory.
        set: Overrides of scenario keys, as in `{"training.rounds": 5, "tiers.global.policy": "fedbuff(4)"}`.
        seed: Sets all seeds: data, initial weights, interleaving. If the scenario has none either, a
            `hcddl.torch.learner` follows `torch.manual_seed`.
        threads: Threads that compute gradients; 0 for all cores. No result depends on it.
        out: A new directory for the run. Default: a temporary one, deleted with the returned object.
        timing_only: Compute no gradients: only times, bytes, versions and staleness.
        timeline: Record each node's activity; disable it to save time in long runs.
        progress: Show a progress bar on a terminal.
        view: Print the address of a live viewer, which serves for as long as the returned object exists.
        policy: The root server's policy: a name as in a scenario, or a class (`hcddl.Policy`).
        aggregator: The root server's aggregator: a name, a `hcddl.server_rule` or a `hcddl.aggregator`.
        model: The model: a name as in a scenario, a PyTorch classifier, or a class (`hcddl.Model`, `hcddl.torch.model`).
        dataset: The training and test data: a name as in a scenario, or arrays, `((x, y), (x_test, y_test))`.
        data: Alias of `dataset`.
        learner: Custom training that replaces the model and dataset: a `hcddl.torch.learner`, `hcddl.flower.FlowerClients`,
            a name or a class (`hcddl.Learner`).
        init_from: Initial weights: a safetensors file, or a PyTorch state dict, which is stored beside `out`.
        on_round: Called with each row of `run.metrics` as a dictionary, after every round unless `evaluation.every` is set. If it
            returns true, the run stops with that model, as an interrupted run that can be resumed.
        tensorboard: Write TensorBoard events to `tensorboard/` in the run directory during the run.
        trackers: `hcddl.trackers.MLflow` and `WandB` objects, which receive every evaluation during the run.
        check: Raise `HcddlError` if the run fails or stalls.

    Returns:
        The run. If it failed or stalled, a warning gives the cause.

    Raises:
        ScenarioError: The scenario is invalid; the error gives the file, line and key.
        Exception: Any exception from your own components, with a note on what they were doing.
    """
    if dataset is not None:
        if data is not None:
            raise TypeError("`dataset` and `data` are two names for one argument; pass one of them")
        data = dataset
    if on_round is not None and not callable(on_round):
        raise TypeError(f"`on_round`: expected a function of the metrics, found {on_round!r}")
    kept = None
    if out is None:
        kept = Kept()
        out = Path(kept.name) / "run"
    options = {
        "out": out,
        "seed": None if seed is None else _unsigned("seed", seed),
        "threads": _unsigned("threads", threads),
        "timing_only": bool(timing_only),
        "timeline": bool(timeline),
        "tensorboard": bool(tensorboard),
        "progress": bool(progress),
        "on_round": on_round,
    }
    changes = dict(set or {})
    if init_from is not None:
        changes["training.init_from"] = init_from if isinstance(init_from, Mapping) else os.path.abspath(init_from)
    source, changes = _source(_store_state_dicts(scenario, Path(out))), _store_state_dicts(changes, Path(out))
    server = _view.announce(out) if view else None
    with contextlib.ExitStack() as names:
        changes |= _named(names, policies=policy, folds=aggregator, models=model, data=data, learners=learner)
        if seed is None:
            options["seed"] = _seed_of_script(source, changes, learner)
        has = functools.partial(_hcddl.is_written, source, _changes(changes))
        # A ServerApp decides itself when to evaluate.
        if on_round is not None and not has("evaluation.every") and has("flower") == has("flower.strategy"):
            changes["evaluation.every"] = 1
        # A directory that holds an earlier run is about to be refused, and must not be uploaded.
        if trackers and not Path(out, "plan.yml").exists():
            names.enter_context(track(out, trackers))
        arrays = None if data is None or isinstance(data, (str, Mapping)) else changes["data"]
        try:
            _call(vars(_here).pop("simulate", _hcddl.simulate), source, {**options, "sets": _changes(changes)})
        except BaseException:
            if arrays is not None and kept is None and os.path.exists(out):
                # What is in the user's directory may be gone on with.
                keep(arrays)
            raise
        run = Run(out, kept)
        _view.close_with(run, server)
        if "hcddl.torch" in sys.modules:
            # The name may stand for another module by the time of `state_dict()`.
            run._origin = _hcddl.trained_by(run.dir / "plan.yml")
        if arrays is not None:
            # As long as the run is there it can be executed again.
            keep(arrays)
            weakref.finalize(run, release, arrays)
    report_failure(run, check)
    return run


def resume(
    run: str | os.PathLike | Run,
    *,
    threads: int = 0,
    progress: bool = False,
    on_round: Callable[[dict[str, float]], Any] | None = None,
    trackers: Tracker | Sequence[Tracker] = (),
    check: bool = False,
) -> Run:
    """Continues a simulation that was interrupted, or that an exception in your code ended, from its last checkpoint.

    Its components must be registered under the same names. The other arguments are those of `simulate`.

    Args:
        run: The run or its directory.
    """
    out, kept = (run.dir, run._kept) if isinstance(run, Run) else (run, None)
    options = {"out": out, "threads": _unsigned("threads", threads), "progress": bool(progress), "on_round": on_round}
    unchanged = {"sets": [], "seed": None, "timing_only": False, "timeline": True, "tensorboard": False}
    with track(out, trackers) if trackers else contextlib.nullcontext():
        _call(_hcddl.simulate, None, options | unchanged)
    resumed = Run(out, kept)
    report_failure(resumed, check)
    return resumed


def report_failure(run: Run, check: bool) -> None:
    """A run that could not go on still has scores, which must not pass for those of a trained model."""
    if isinstance(reason := run.summary.reason, dict):
        ((kind, cause),) = reason.items()
        message = f"the run {kind.lower()} after {run.summary.commits} commits: {cause}"
        if check:
            raise HcddlError(message)
        warn(message)


async def simulate_async(scenario: Source, **options: Any) -> Run:
    """As `simulate`, in a thread of its own: many runs may go on at once. When it is cancelled, the run stops."""
    stop, started = threading.Event(), threading.Event()

    def run() -> Run:
        started.set()
        if stop.is_set():
            raise RuntimeError("the run was cancelled before it began")
        _here.stop = stop
        try:
            return simulate(scenario, **options)
        except StopIteration as error:
            # A future cannot hold one.
            raise RuntimeError("something in this run raised StopIteration") from error
        finally:
            _here.stop = None

    running = asyncio.ensure_future(asyncio.to_thread(run))
    try:
        return await asyncio.shield(running)
    except asyncio.CancelledError:
        stop.set()
        if started.is_set():
            with contextlib.suppress(Exception):
                await running
        else:
            # It still waits for a thread, and will end at once when it has one.
            running.add_done_callback(lambda done: done.cancelled() or done.exception())
        raise


def study(
    file: Source,
    *,
    on: str | Ray | Slurm | Devices | None = None,
    set: Mapping[str, Any] | None = None,
    threads: int = 0,
    out: str | os.PathLike | None = None,
    timing_only: bool = False,
    view: bool = False,
    progress: bool = False,
    model: Any = None,
    dataset: Any = None,
    learner: Any = None,
    max_runs: int = 10_000,
    check: bool = False,
) -> Study:
    """Runs a study: a sweep of one scenario over settings and seeds, on all cores or on a cluster.

    Args:
        file: The study: a path, YAML text or a dictionary. Paths in a text or dictionary start from the working directory.
        on: Where the runs are executed: "local" (the default), "ray", "slurm", or a `Ray` or `Slurm` with options.
            `Devices` deploys them instead of simulating them.
        set: Overrides of scenario keys, or of `seeds`, `target_accuracy` and `keep` of the study.
        threads: Number of parallel runs; 0 for one per core, or for as many as the cluster allows.
        out: The output directory; an unfinished study there is resumed. Default: a temporary one.
        timing_only: Compute no gradients.
        view: Print the address of a live viewer, which serves for as long as the returned object exists.
        progress: Show a progress bar on a terminal.
        model: As for `simulate`.
        dataset: Likewise.
        learner: Likewise.
        max_runs: A study with more runs is refused.
        check: Raise `HcddlError` if a run fails or stalls.

    Returns:
        The study. Failed runs appear in `runs` with that status and trigger a warning.
    """
    kept = None
    if out is None:
        kept = Kept()
        out = Path(kept.name) / "study"
    options = {
        "out": out,
        "engine": encode(on, is_temporary=kept is not None),
        "max_runs": _unsigned("max_runs", max_runs),
        "threads": _unsigned("threads", threads),
        "timing_only": bool(timing_only),
        "progress": bool(progress),
    }
    server = _view.announce(out) if view else None
    path, text = _source(Path(file) if isinstance(file, str) and os.path.isfile(file) else file)
    with contextlib.ExitStack() as names:
        sets = _changes({**(set or {}), **_named(names, models=model, data=dataset, learners=learner)})
        _call(_hcddl.study, (path if text is None else "study", text), {**options, "sets": sets})
    done = Study(out, kept)
    _view.close_with(done, server)
    if failed := [row for row in done.runs.select(["run", "status", "reason"]).to_pylist() if row["status"] != "finished"]:
        numbers = [row["run"] for row in failed[:10]]
        message = f"{len(failed)} of {done.runs.num_rows} runs failed: {numbers}; the first: {failed[0]['reason']}"
        if check:
            raise HcddlError(message)
        warn(message)
    return done


def explore(
    scenario: Source,
    *,
    set: Mapping[str, Any] | None = None,
    schedules: int = 300,
    seed: int | None = None,
    threads: int = 0,
    keep_going: bool = False,
    out: str | os.PathLike | None = None,
) -> Exploration:
    """Searches the event orderings that delays can cause for worst cases and invariant violations.

    Args:
        scenario: As for `simulate`.
        set: Overrides of scenario keys.
        schedules: Number of orderings to try.
        seed: Seed of the search.
        threads: Number of parallel runs; 0 for one per core.
        keep_going: Continue after a violation.
        out: Where schedules are written. Default: a temporary directory, deleted with the returned object.
    """
    source = _source(scenario)
    kept = None
    if out is None:
        kept = Kept()
        out = Path(kept.name) / "explore"
    options = {
        "out": out,
        "sets": _changes(set),
        "schedules": _unsigned("schedules", schedules),
        "search_seed": None if seed is None else _unsigned("seed", seed),
        "threads": _unsigned("threads", threads),
        "keep_going": bool(keep_going),
    }
    return Exploration(json.loads(_call(_hcddl.explore, source, options)), out, kept)


def replay(run: str | os.PathLike | Run, *, threads: int = 0) -> str:
    """Replays a run and checks that every committed model is bit-identical.

    Returns:
        The output of `hcddl replay`: a line for each digest of a simulated run, a table of models for a deployed one.

    Raises:
        HcddlError: When a model differs.
    """
    place = run.dir if isinstance(run, Run) else run
    is_reproduced, notes = _call(_hcddl.replay, place, _unsigned("threads", threads))
    said = "".join(f"{kind}: {note}\n" for kind, note in notes)
    if not is_reproduced:
        raise HcddlError(said.strip())
    return said


def check(scenario: Source, *, set: Mapping[str, Any] | None = None) -> str:
    """Checks a scenario and explains what it means, without running it."""
    return _call(_hcddl.check, _source(scenario), _changes(set))


def check_repeats(scenario: Source, **options: Any) -> None:
    """Runs a scenario twice and reports the first difference.

    Python components must depend only on their inputs. Using clocks, global random
    generators or the iteration order of sets makes runs differ.

    Args:
        scenario: As for `simulate`, with its options.

    Raises:
        HcddlError: The first commit or evaluation that differs.
        TypeError: When it is given `out`: two runs cannot be in one directory.
    """
    if "out" in options:
        raise TypeError("check_repeats makes two runs, which cannot be in one directory: leave `out` out")
    first, second = simulate(scenario, **options), simulate(scenario, **options)
    for name, one, other in (("commit", first.commits, second.commits), ("evaluation", first.metrics, second.metrics)):
        for row, (a, b) in enumerate(zip(one.to_pylist(), other.to_pylist())):
            parted = [f"{key}: {a[key]} and {b.get(key)}" for key in a if a[key] != b.get(key) and a[key] == a[key]]
            if parted:
                raise HcddlError(f"two runs part at {name} {row}: {'; '.join(parted)}")
    if (first.summary.trace_digest, first.summary.weight_digest) != (second.summary.trace_digest, second.summary.weight_digest):
        raise HcddlError("two runs end with other weights or another order of events, though all they recorded is equal")


def load(directory: str | os.PathLike) -> Run | Study:
    """Opens a run or study directory, whether written from Python or the command line.

    A run may be in progress or killed: see `Run.state`.

    Raises:
        HcddlError: When it is neither.
    """
    place = Path(directory)
    if (place / "study.json").is_file():
        return Study(place)
    if (place / "plan.yml").is_file():
        return Run(place)
    raise HcddlError(f"`{place}` is neither the directory of a run nor of a study: it has no plan.yml and no study.json")
