"""What the tests of both engines share."""

import contextlib
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

ROOT = Path(__file__).parents[2]
NATIVE, PIP = ["hcddl"], [sys.executable, "-m", "hcddl"]
RAY, SLURM = ["--on", "ray", "--address", "127.0.0.1:6379"], ["--on", "slurm"]
STRAGGLERS = ROOT / "scenarios/studies/stragglers.yml"
ONE_SEED = "seeds: {data: 1, init: 1, interleaving: 1}\n"


def write(name, text):
    Path(name).parent.mkdir(parents=True, exist_ok=True)
    Path(name).write_text(text)
    return name


def small(keys="", rounds="[2, 3]"):
    scenario = f"{{topology: flat(2), model: softmax, evaluation: {{every: 1000000}}, {keys}}}"
    return write("study.yml", f"scenario: {scenario}\naxes: {{training.rounds: {rounds}}}\n{ONE_SEED}")


def endless():
    """The first run ends at once, and the second outlasts any test."""
    return small(rounds="[2, 100000000]")


def start(*arguments, out="there", program=NATIVE, **env):
    command = [*program, "study", *arguments, "--out", out]
    pipes = {"stdout": subprocess.DEVNULL, "stderr": subprocess.PIPE}
    return subprocess.Popen(command, text=True, env=os.environ | env, start_new_session=True, **pipes)


def finish(process, code=0):
    notes = process.communicate(timeout=900)[1]
    assert process.returncode == code, notes
    return notes


def study(*arguments, code=0, **options):
    return finish(start(*arguments, **options), code)


def until(condition, process=None):
    deadline = time.monotonic() + 400
    while not (value := condition()):
        assert process is None or process.poll() is None, process.stderr.read()
        assert time.monotonic() < deadline
        time.sleep(0.05)
    return value


def finished():
    log = Path("there/finished.jsonl")
    return log.read_bytes().count(b"\n") if log.exists() else 0


def processes(word="study-worker"):
    """The sandbox's processes with this argument."""
    found = []
    for file in Path("/proc").glob("[0-9]*/cmdline"):
        with contextlib.suppress(OSError):
            if word.encode() in file.read_bytes().split(b"\0"):
                found.append(int(file.parent.name))
    return found


def assert_same_tables(there="there", here="here"):
    def tables(folder):
        return {file.name: file.read_text() for file in Path(folder).glob("*.csv") if file.name != "wall.csv"}

    assert "runs.csv" in tables(here) and tables(there) == tables(here)


def survives_a_kill(engine, arguments, after, victim="study-worker"):
    study(*arguments, out="here")
    process = start(*arguments, *engine)
    until(lambda: finished() >= after, process)
    os.kill(max(until(lambda: processes(victim), process)), signal.SIGKILL)
    notes = finish(process)
    assert_same_tables()
    assert finished() == Path("here/runs.csv").read_text().count("\n") - 1
    return notes


def press_ctrl_c(process):
    until(lambda: finished() == 1 and processes(), process)
    os.killpg(process.pid, signal.SIGINT)
    finish(process, 130)
    until(lambda: not processes())
    assert Path("there/runs.csv").read_text().count(",finished,") == 1


def refuses_another_version(engine):
    old = Path(write("/run/tmp/old-hcddl", "#!/bin/sh\necho hcddl 0.1.0\n"))
    old.chmod(0o755)
    notes = study(small(), *engine, code=1, HCDDL_PROGRAM=str(old))
    assert "is hcddl 0.1.0; install hcddl" in notes and finished() == 0


def plugin(body):
    """Writes a study whose aggregator first executes `body`, and returns the options of `study` for it."""
    head = "import os, hcddl\n@hcddl.aggregator\ndef mine(updates, weights, model):\n"
    write("plugin.py", f"{head}    {body}\n    return updates[0]\n")
    small("tiers: {global: {policy: sync, aggregator: mine}}", rounds="[2]")
    return {"program": PIP, "HCDDL_PYTHON": "plugin"}


def reports_an_exception(engine):
    notes = study("study.yml", *engine, code=1, **plugin("raise ValueError('no luck')"))
    assert 'plugin.py", line 4' in notes and "ValueError: no luck" in notes


def gives_up_on_a_crashing_run(engine):
    notes = study("study.yml", *engine, code=1, **plugin("os.kill(os.getpid(), 9)"))
    assert "killed 4 times" in notes and ",failed," in Path("there/runs.csv").read_text()
    study("study.yml", *engine, **plugin("pass"))
    assert ",finished," in Path("there/runs.csv").read_text()


def tunes_as_locally(engine):
    """The tables differ unless the nodes evaluate on validation data and stop the slow setting early."""
    training = "training: {rounds: 99, target_accuracy: 0.6}, tiers: {global: {policy: fedavg}}"
    scenario = write("scenario.yml", f"{{topology: flat(2), model: softmax, {training}}}")
    space = write("space.yml", "axes: {training.optimizer.learning_rate: [0.0001]}")
    for out, more in ("here", []), ("there", engine):
        arguments = [scenario, "--space", space, "--budget", "1steps", "--out", out, *more]
        subprocess.run([*NATIVE, "tune", *arguments], check=True)
    for name in "studies/001/runs.csv", "result.json", "best.yml":
        assert Path("here", name).read_text() == Path("there", name).read_text()


def runs_a_flower_app(engine):
    tests = Path(__file__).parents[2] / "python/tests"
    write("app/helpers.py", (tests / "flower_apps.py").read_text())
    write("app/pyproject.toml", "[tool.flwr.app]\ncomponents = {serverapp = 'app:server', clientapp = 'app:client'}")
    write(
        "app/app.py",
        "from helpers import *\nfrom flwr.serverapp.strategy import FedAvg\n"
        "server, client = server_app(lambda grid: FedAvg().start(grid, model(1), 2)), client_app()\n",
    )
    file = write(
        "studies/flower.yml",
        "scenario: {topology: flat(2), flower: {app: ../app}}\n"
        "axes: {network.lan.latency: [1ms, 1s]}\nseeds: {data: 1, init: 1, interleaving: 1}",
    )
    options = {"program": PIP, "FLWR_TELEMETRY_ENABLED": "0"}
    study(file, out="here", **options)
    assert "the cost of training is unknown" in study(file, *engine, **options)
    assert_same_tables()
