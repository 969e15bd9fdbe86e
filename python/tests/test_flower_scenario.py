"""A Flower app as a key of a scenario: in studies, searches and tests, with one clock and its own seeds."""

import json
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest
from flower_apps import IDEAL
from flwr.client import NumPyClient
from flwr.server import ServerConfig
from flwr.server.strategy import FedAvg

import hcddl
import hcddl.flower

pytestmark = pytest.mark.filterwarnings("error::hcddl.HcddlWarning", "ignore:the final")

PROJECT = """
[tool.flwr.app.components]
serverapp = "app:server"
clientapp = "app:client"

[tool.flwr.app.config]
rounds = 3
lr = 0.1
timeout = 3600
"""
APP = """
import numpy as np
from flwr.app import ArrayRecord, Message, MetricRecord, RecordDict
from flwr.clientapp import ClientApp
from flwr.serverapp import ServerApp
from flwr.serverapp.strategy import FedAvg

server, client = ServerApp(), ClientApp()

def extra(me):
    return {}

@client.train()
def train(message, context):
    w = message.content["arrays"]["0"].numpy()
    metrics = MetricRecord({"num-examples": 1, **extra(context.node_config["partition-id"])})
    arrays = ArrayRecord([w + context.run_config["lr"] * (1 - w) * np.random.uniform(0.9, 1.1)])
    return Message(RecordDict({"arrays": arrays, "metrics": metrics}), reply_to=message)

def scores(_, arrays, bias=0.0):
    error = float(abs(1 - arrays["0"].numpy()[0]))
    return MetricRecord({"num-examples": 1, "loss": error, "accuracy": 1 - error - bias})

@client.evaluate()
def evaluate(message, context):
    return Message(RecordDict({"metrics": scores(0, message.content["arrays"], 0.01)}), reply_to=message)

@server.main()
def main(grid, context):
    config = context.run_config
    FedAvg().start(grid, ArrayRecord([np.zeros(1)]), config["rounds"], config["timeout"], evaluate_fn=scores)
"""
SCENARIO = {"topology": "flat(3)", "flower": {"app": "app"}, **IDEAL}
ONE = {"data": 1, "init": 1, "interleaving": 1}


@pytest.fixture(autouse=True)
def write(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("app").mkdir()
    Path("app/pyproject.toml").write_text(PROJECT)
    Path("app/app.py").write_text(APP)
    return lambda more: Path("app/app.py").write_text(APP + more)


def digests(run):
    return run.summary.weight_digest, run.summary.trace_digest


def test_the_key_runs_what_run_app_runs_and_its_plan_repeats_it():
    run = hcddl.simulate(SCENARIO, set={"flower.run_config.rounds": 4}, seed=5, tensorboard=True, view=True)
    assert digests(run) == digests(
        hcddl.flower.run_app("app", IDEAL, num_supernodes=3, run_config={"rounds": 4}, seed=5)
    )
    assert digests(run) == digests(hcddl.simulate(run.dir / "plan.yml", threads=1))
    assert run.metrics["version"].to_pylist() == [0, 1, 2, 3, 4] and run.weights["0"][0] == pytest.approx(run.accuracy)
    assert "a Flower app" in run.report().read_text() and "a Flower app" in hcddl.check(SCENARIO)


def test_a_study_pairs_its_runs_and_notices_other_code(write):
    design = {
        "scenario": SCENARIO,
        "axes": {"network.lan.latency": ["0ms", "1s"]},
        "seeds": ONE | {"data": 3},
        "target_accuracy": 0.15,
    }
    study = hcddl.study(design, out="study", threads=2)
    times, weights = (study.runs[name].to_pylist() for name in ("virtual_time_s", "weight_digest"))
    assert times == pytest.approx([3] * 3 + [15] * 3, abs=0.01)
    assert weights[:3] == weights[3:] and len(set(weights)) == 3
    assert weights[0] == hcddl.simulate(SCENARIO).summary.weight_digest
    assert study.statistics("a-beats-b").num_rows and study.time_to_accuracy().num_rows == 2
    write("CHANGED = True")
    with pytest.raises(hcddl.HcddlError, match="changed since"):
        hcddl.study(design, out="study")


def test_a_study_shows_warnings_and_continues_after_an_exception(write):
    design = {"scenario": SCENARIO | {"devices": {}}, "seeds": ONE}
    write("def scores(*_): raise KeyError('typo')")
    with pytest.raises(KeyError, match="typo"):
        hcddl.study(design, out="study")
    write("")
    with pytest.warns(hcddl.HcddlWarning, match="cost of training is unknown"):
        assert hcddl.study(design, out="study", check=True).runs.num_rows == 1


@pytest.mark.parametrize("space", [None, {"flower.run_config.lr": [0.05, 0.8]}])
@pytest.mark.slow
def test_tune_searches_the_run_config(space):
    changes = {"training.target_accuracy": 0.7, "flower.run_config.rounds": 20}
    tuning = hcddl.tune(SCENARIO, set=changes, space=space, budget="900steps")
    assert (tuning.verdict, tuning.changes) == ("improved", {"flower.run_config.lr": 0.8})
    assert hcddl.simulate(tuning.best).summary.time_to_target_s == 1


def test_targets_and_callbacks_end_an_app():
    scenario = SCENARIO | {"flower": {"app": "app", "run_config": {"rounds": 30}}}
    held = hcddl.simulate(scenario, set={"training.target": {"metric": "loss", "at_most": 0.77, "hold": 2}}).summary
    assert (held.reason, held.time_to_target_s, held.commits) == ("Target", 3, 4)
    stopped = hcddl.simulate(scenario, on_round=lambda row: row["version"] == 2).summary
    assert (stopped.reason, stopped.commits) == ("Interrupted", 2)
    with pytest.raises(ZeroDivisionError):
        hcddl.flower.run_app("app", scenario, on_round=lambda row: 1 / 0)


def test_tests_take_an_app():
    sim = hcddl.test.Sim(SCENARIO | {"expect": {"accuracy_min": 0.2}})
    assert sim.crash("worker1", "1.5s").run().summary.client_fits == 7
    with pytest.raises(hcddl.test.Failure, match="accuracy"):
        sim.set("flower.run_config.rounds", 1).run()
    Path("s.yml").write_text(json.dumps(SCENARIO))
    done = subprocess.run(
        [sys.executable, "-m", "hcddl", "sim", "../s.yml", "--json"], cwd="app", capture_output=True, check=True
    )
    assert json.loads(done.stdout)["commits"] == 3 and "1 passed" in hcddl.command("test", "s.yml")


@pytest.mark.parametrize(
    ("call", "message"),
    [
        (lambda: hcddl.simulate(SCENARIO, timing_only=True), "timing_only: does not apply"),
        (lambda: hcddl.simulate(SCENARIO, policy="fedbuff"), "tiers.*does not apply"),
        (lambda: hcddl.simulate(SCENARIO | {"flower": "app"}), "flower: {app: app}"),
        (lambda: hcddl.simulate(SCENARIO | {"flower": {}}), "`app` is missing"),
        (lambda: hcddl.simulate(SCENARIO | {"flower": {"ap": "app"}}), "did you mean `app`"),
        (lambda: hcddl.study({"scenario": SCENARIO, "axes": {"flower.run_config.rate": [1]}}), "no key `rate`"),
        (lambda: hcddl.explore(SCENARIO), "`explore` does not apply"),
        (lambda: hcddl.test.Sim(SCENARIO).explore(2), "apply to a Flower app"),
        (lambda: hcddl.deploy(SCENARIO, local=True, out="run"), "`deploy` does not apply"),
        (lambda: hcddl.resume(hcddl.simulate(SCENARIO)), "Flower's own code"),
    ],
)
def test_what_cannot_apply_is_refused_by_name(call, message):
    with pytest.raises(hcddl.HcddlError, match=message):
        call()


TIMER = """
from datetime import datetime
def extra(me):
    from later import perf_counter, sleep
    began, date = perf_counter(), datetime.now()
    sleep(100)
    return {"began": began, "took": perf_counter() - began, "slept": (datetime.now() - date).total_seconds()}
"""


@pytest.mark.parametrize("threads", [1, 2])
def test_clients_see_the_virtual_clock(write, threads):
    write(TIMER)
    Path("app/later.py").write_text("from time import perf_counter, sleep")
    rows = hcddl.simulate(
        SCENARIO, set={"devices.slowdown.worker2": 7, "network.lan.latency": "2s"}, threads=threads
    ).metrics
    assert rows["train.began"].to_pylist()[1:] == pytest.approx([2, 117, 232], abs=0.01)
    assert rows["train.took"].to_pylist()[1:] == pytest.approx([103] * 3, abs=0.01)
    assert rows["train.slept"].to_pylist()[1:] == pytest.approx([100] * 3, abs=0.01)


def test_a_sleeping_client_misses_its_round_and_may_crash(write):
    write("import time\ndef extra(me):\n    time.sleep(800 * (me == 2))\n    return {'me': me}")
    run = hcddl.simulate(SCENARIO, set={"flower.run_config": {"timeout": 4, "rounds": 1}})
    assert run.summary.metrics["train.me"] == 0.5 and run.summary.dropped_updates["timeout"] == 2
    events = [{"at": "5s", "crash": "worker3"}, {"at": "6s", "restart": "worker3"}]
    assert hcddl.simulate(SCENARIO, set={"faults.events": events}).summary.commits == 3


CACHES = [
    "drawn = None\ndef split(me):\n    global drawn\n    drawn = drawn or np.random.rand()\n    return drawn",
    "import functools\nonce = functools.cache(lambda: np.random.rand())\nsplit = lambda me: once()",
    "drawn = {}\nsplit = lambda me: drawn.setdefault(me, np.random.rand())",
]


@pytest.mark.parametrize("cache", CACHES)
@pytest.mark.parametrize("seed", ["", "np.random.seed(42)"])
def test_cached_draws_do_not_depend_on_the_processes(write, cache, seed):
    write(f"{seed}\n{cache}\nextra = lambda me: {{'split': split(me)}}")
    one, two = (hcddl.flower.run_app("app", SCENARIO, threads=threads) for threads in (1, 2))
    assert one.metrics == two.metrics and np.ptp(two.metrics["train.split"].to_pylist()[1:]) < 1e-12
    if cache != CACHES[2]:
        assert (two.summary.metrics["train.split"] == pytest.approx(np.random.RandomState(42).rand())) == bool(seed)


def test_a_first_call_that_cannot_be_repeated_is_named(write):
    write("seen = []\nextra = lambda me: seen.append(np.random.seed()) or {}")
    with pytest.warns(hcddl.HcddlWarning, match="results differ.*`threads=1`") as told:
        hcddl.flower.run_app("app", SCENARIO, threads=2)
    assert told.pop(hcddl.HcddlWarning).filename == __file__


def test_the_server_draws_from_the_seed_of_its_import(write):
    write("np.random.seed(7)\nscores = lambda *_: MetricRecord({'num-examples': 1, 'draw': np.random.rand()})")
    with pytest.warns(hcddl.HcddlWarning, match="the run has no objective"):
        run = hcddl.simulate(SCENARIO)
    assert run.metrics["server.draw"].to_pylist() == pytest.approx(np.random.RandomState(7).rand(4))


def test_a_script_for_start_simulation_runs():
    class Client(NumPyClient):
        def __init__(self, number):
            self.number = number

        def get_parameters(self, config):
            return [np.zeros(1)]

        def fit(self, arrays, config):
            return [arrays[0] + self.number], 1, {}

        def evaluate(self, arrays, config):
            return float(arrays[0][0]), 1, {}

    def client_fn(cid: str):
        return Client(int(cid)).to_client()

    given = {"client_fn": client_fn, "num_clients": 3, "config": ServerConfig(num_rounds=2), "strategy": FedAvg()}
    with pytest.warns(hcddl.HcddlWarning, match="`client_resources`: no effect"):
        history = hcddl.flower.start_simulation(**given, client_resources={"num_cpus": 1}, scenario=IDEAL)
    assert (
        history.losses_distributed == [(1, pytest.approx(1)), (2, pytest.approx(2))]
        and history.run.summary.virtual_time_s == 2
    )


def test_text_in_place_of_a_number_is_named():
    with pytest.raises(TypeError, match="`rounds` is the text '2' in place of 3"):
        hcddl.simulate(SCENARIO, set={"flower.run_config": {"rounds": "2"}})


def test_a_plan_that_names_no_app_still_has_a_report():
    run = hcddl.simulate(SCENARIO, out="run")
    # As 0.2.0 wrote it.
    (run.dir / "plan.yml").write_text("name: app\ntopology: flat(3)\ntraining:\n  target_accuracy: 0.99\n")
    page = hcddl.load("run").report().read_text()
    assert "a Flower app" in page and "cannot be read" not in page
