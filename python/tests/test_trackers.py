"""Runs in progress, as `hcddl.load` and the real TensorBoard, MLflow and W&B see them."""

import os
import socket
import subprocess
import time
from contextlib import contextmanager

import pytest

import hcddl
from hcddl.trackers import MLflow, WandB, follow, track

SCENARIO = """
name: tracked
topology: flat(2)
model: softmax
data: blobs
training: {rounds: 6, batch: 4, local: {steps: 1}}
evaluation: {every: 1}
"""


@pytest.fixture(autouse=True)
def offline(monkeypatch, tmp_path):
    monkeypatch.setenv("MLFLOW_DISABLE_TELEMETRY", "true")
    monkeypatch.setenv("MLFLOW_ALLOW_FILE_STORE", "true")
    monkeypatch.setenv("WANDB_ERROR_REPORTING", "false")
    monkeypatch.setenv("WANDB_MODE", "offline")
    for name in ("WANDB_DIR", "WANDB_CACHE_DIR", "WANDB_CONFIG_DIR", "WANDB_DATA_DIR"):
        monkeypatch.setenv(name, str(tmp_path))


def wait_for(condition):
    deadline = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.2)


def recorded(run):
    return [(row["version"], row["loss"]) for row in hcddl.load(run).metrics.to_pylist()]


def in_tensorboard(run):
    from tensorboard.backend.event_processing.event_accumulator import EventAccumulator

    events = EventAccumulator(str(run / "tensorboard")).Reload()
    points = events.Scalars("evaluation/loss") if events.Tags()["scalars"] else []
    return [(point.step, pytest.approx(point.value)) for point in points]


def in_mlflow(store):
    from mlflow import MlflowClient

    # The file store cannot be read while a run is being created.
    if not any(store.glob("*/*/metrics/loss")):
        return None, []
    client = MlflowClient(str(store))
    (run,) = client.search_runs([client.get_experiment_by_name("tests").experiment_id])
    return run, [(point.step, point.value) for point in client.get_metric_history(run.info.run_id, "loss")]


def in_wandb(folder):
    from wandb.proto.wandb_internal_pb2 import Record

    (path,) = folder.glob("wandb/offline-run-*/*.wandb")
    # A LevelDB log of one block. The file and each record have a header of seven bytes.
    rest, rows = path.read_bytes()[7:], []
    while rest:
        end = 7 + int.from_bytes(rest[4:6], "little")
        record, rest = Record.FromString(rest[7:end]), rest[end:]
        rows.append({item.key or item.nested_key[0]: float(item.value_json) for item in record.history.item})
    return [(row["_step"], row["loss"]) for row in rows if row]


@contextmanager
def started(folder, *arguments):
    (folder / "s.yml").write_text(SCENARIO + "devices: {workers: fixed(200ms)}\ndeploy: {paced: true, threads: 1}")
    command = [os.environ["HCDDL_BIN"], *arguments, "s.yml", "--set", "training.rounds=1000000", "--out", "run"]
    with subprocess.Popen(command, cwd=folder) as process:
        try:
            yield process
        finally:
            process.send_signal(2)


@pytest.mark.slow
def test_points_arrive_during_a_simulation_and_a_resumed_run_adds_the_rest(tmp_path):
    out, store = tmp_path / "run", tmp_path / "store"
    mlflow = MLflow("tests", tracking_uri=store, timeout=120)

    def stop_once_seen(row):
        if row["version"] == 3:
            wait_for(lambda: len(in_mlflow(store)[1]) == len(in_tensorboard(out)) == 4)
            assert (hcddl.load(out).state, in_mlflow(store)[0].info.status) == ("running", "RUNNING")
        return row["version"] == 3

    hcddl.simulate(SCENARIO, out=out, tensorboard=True, trackers=[mlflow, WandB(timeout=120)], on_round=stop_once_seen)
    assert in_wandb(tmp_path) == recorded(out)
    assert in_mlflow(store)[0].info.status == "KILLED"
    hcddl.command("sim", "--resume", out)
    follow(out, mlflow)
    run, points = in_mlflow(store)
    assert points == recorded(out) == in_tensorboard(out)
    assert (run.info.status, run.info.run_name, run.data.params["training.rounds"]) == ("FINISHED", "tracked", "6")
    assert hcddl.load(out).summary.weight_digest == hcddl.simulate(SCENARIO).summary.weight_digest


def test_a_flower_app_is_tracked(tmp_path):
    from test_flower_scenario import APP, IDEAL, PROJECT

    (app := tmp_path / "app").mkdir()
    (app / "pyproject.toml").write_text(PROJECT)
    (app / "app.py").write_text(APP)
    out, store = tmp_path / "run", tmp_path / "store"
    scenario = {"topology": "flat(2)", "flower": {"app": str(app), "run_config": {"lr": 0.5}}, **IDEAL}
    hcddl.simulate(scenario, out=out, tensorboard=True, trackers=MLflow("tests", tracking_uri=store, timeout=120))
    run, points = in_mlflow(store)
    assert points == recorded(out) == in_tensorboard(out) and len(points) == 4
    assert run.data.params["flower.run_config.lr"] == "0.5"


def test_points_arrive_during_a_deployment_of_peers(tmp_path):
    out, store = tmp_path / "run", tmp_path / "store"
    peers = ["--set=topology=complete(2)", "--set=peers.algorithm=d_psgd", "--set=evaluation.per_node=true"]
    tracked = track(out, [MLflow("tests", tracking_uri=store, timeout=120)])
    with tracked, started(tmp_path, "deploy", "run", "--local", "--tensorboard", *peers):
        wait_for(lambda: len(in_mlflow(store)[1]) > 2 and len(in_tensorboard(out)) > 2)
        assert hcddl.load(out).state == "running" and len(recorded(out)) > 2
    run, points = in_mlflow(store)
    assert points == recorded(out) == in_tensorboard(out)
    assert "accuracy_by_node/peer1" in run.data.metrics


def test_a_server_that_never_answers_costs_only_a_warning():
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(120)
        tracker, calls = MLflow(tracking_uri=f"http://127.0.0.1:{server.getsockname()[1]}", timeout=0.1), []

        def hold_first_call(row):
            if not calls:
                calls.append(server.accept()[0])

        with pytest.warns(hcddl.HcddlWarning, match="uploads the rest"):
            assert hcddl.simulate(SCENARIO, trackers=tracker, on_round=hold_first_call).summary.commits == 6
        calls[0].close()


def test_a_run_loads_while_it_grows_and_after_a_kill(tmp_path):
    out = tmp_path / "run"
    with started(tmp_path, "sim", "--clock=real", "--set=network.lan.latency=50ms") as process:
        wait_for((out / "live/now.json").exists)
        run = hcddl.load(out)
        before = run.metrics.num_rows
        wait_for(lambda: run.metrics.num_rows > before and run.commits.num_rows > 0)
        assert run.summary.reason == "Running" and "running" in repr(run)
        process.kill()
    tables = (run.metrics, run.commits, run.timeline)
    for name in ("metrics.csv", "commits.csv", "timeline.json"):
        with (out / name).open("ab") as file:
            file.write(b"7,\xc3")
    assert (run.metrics, run.commits, run.timeline) == tables
    assert (run.state, run.loss, run.summary.weight_digest) == ("killed", recorded(out)[-1][1], None)
    with pytest.raises(hcddl.HcddlError, match="killed"):
        _ = run.weights


def test_a_small_number_reaches_the_service_as_a_number(tmp_path):
    from unittest.mock import Mock

    from hcddl._tracking import Copier

    training = {"rounds": 1, "optimizer": {"learning_rate": 5e-6}}
    hcddl.simulate({"topology": "flat(1)", "model": "softmax", "training": training}, out=tmp_path / "run")
    service = Mock(destination="here", open=lambda *_: "id")
    Copier(tmp_path / "run", service)
    assert 5e-6 in service.describe.call_args.args[0].values()
