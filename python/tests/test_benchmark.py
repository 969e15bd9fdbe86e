"""What a comparison of many methods needs: own options, costs, a baseline, an overview, and growth."""

import copy
import csv
import json
import logging
import math
import re
import shutil
import subprocess
import sys

import pytest
import yaml
from scipy import stats

import hcddl

pytestmark = pytest.mark.filterwarnings("ignore:.*edge of its range")

POLICY, RATE = "tiers.global.policy", "training.optimizer.learning_rate"
SCENARIO = {
    "topology": {"name": "tree", "workers": 6},
    "model": "softmax",
    "training": {"max_time": "20s", "target_accuracy": 0.85, "local": {"steps": 3}},
    "devices": {"workers": "fixed(10ms)", "heterogeneity": "uniform(1, 4)"},
}
METHODS = {
    "FedAvg": {POLICY: "fedavg"},
    "FedBuff": {POLICY: "fedbuff(2)"},
    "tree": {POLICY: "fedasync", "tiers.local.policy": "fedasync", "topology.local_servers": 2},
}
MINE = """import hcddl
@hcddl.policy
class Halved(hcddl.Buffered):
    def rule(self, model, updates):
        return model + 0.5 * hcddl.average(u.delta for u in updates)
"""


def small(**keys):
    return copy.deepcopy({"scenario": SCENARIO, "axes": {"method": METHODS}, "seeds": {"repeats": 3}, **keys})


def tuned():
    methods = {
        "FedBuff": {POLICY: "fedbuff", "tuned": {f"{POLICY}.k": [6, 2]}},
        "FedAsync": {POLICY: "fedasync", "tuned": {f"{POLICY}.alpha": [0.9, 0.1]}},
    }
    return small(axes={"method": methods, "network.lan.latency": ["1ms"], RATE: [0.05, 0.1]}, tuned=[RATE])


def rows(path):
    return list(csv.DictReader(path.read_text().splitlines()))


def made(out):
    """Each execution of a run has its own wall time."""
    return {
        row["wall_time_s"] for path in out.glob("**/wall.csv") if "replaced" not in path.parts for row in rows(path)
    }


def tables(out):
    return {path.name: path.read_text() for path in out.glob("*.csv") if path.name != "wall.csv"}


def test_each_method_gets_its_own_best_options():
    for run in hcddl.study(tuned()).runs.to_pylist():
        options = {"FedBuff": "k=2", "FedAsync": "alpha=0.9"}[run["method"]]
        assert (run["tuned.options"], run[f"tuned.{RATE}"]) == (options, 0.1)
        policy = f"{run['method'].lower()}({options.partition('=')[2]})"
        sets = {POLICY: policy, RATE: 0.1, "network.lan.latency": "1ms", "seed": run["data_seed"]}
        assert hcddl.simulate(SCENARIO, set=sets).summary.weight_digest == run["weight_digest"]


def test_a_study_grows_by_what_is_new_alone(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "halved.py").write_text(MINE)
    study, out = tuned(), tmp_path / "out"
    hcddl.study(study, out=out)

    def new_runs():
        before = made(out)
        hcddl.study(study, out=out)
        assert before <= made(out)
        return len(made(out) - before)

    mine = {"python": "halved.py", POLICY: "halved", "tuned": {f"{POLICY}.size": [1, 2]}}
    study["axes"]["method"] = {"mine": mine, **study["axes"]["method"]}
    assert new_runs() == 4 * 3 + 3
    study["seeds"]["repeats"] = 5
    assert new_runs() == 3 * 2
    study["axes"]["network.lan.latency"].insert(0, "30ms")
    assert new_runs() == 3 * (4 * 3 + 5)
    study["axes"]["method"]["renamed"] = study["axes"]["method"].pop("FedBuff")
    assert new_runs() == 0
    hcddl.study(study, out="fresh", set={"seeds.tuning": 3})
    assert tables(out) == tables(tmp_path / "fresh")

    (tmp_path / "halved.py").write_text(MINE.replace("0.5", "0.4"))
    with pytest.raises(hcddl.HcddlError, match="changed since these results"):
        hcddl.study(study, out=out, set={"seeds.repeats": 6})


def test_a_better_tuned_level_replaces_runs_and_keeps_their_tables(tmp_path):
    study, out = tuned(), tmp_path / "out"
    before = tables(hcddl.study(study, out=out).dir)
    study["axes"][RATE].append(0.5)
    with pytest.warns(match="tuning now chooses other levels for 6 runs|edge"):
        hcddl.study(study, out=out)
    assert tables(out / "replaced/1") == before
    assert tables(out) == tables(hcddl.study(study, out=tmp_path / "fresh").dir) != before


def test_crossed_seeds_grow_and_an_interrupted_growth_is_completed(tmp_path):
    out = tmp_path / "out"
    hcddl.study(small(seeds={"data": 2, "init": 1, "interleaving": 2, "hardware": 1}), out=out)
    before, study = made(out), small(seeds={"data": 2, "init": 2, "interleaving": 3, "hardware": 2})
    # These stand for the directories of runs on devices. A folder in the place of a file stops the change halfway.
    for run in rows(out / "runs.csv"):
        (out / "deployments" / run["run"] / run["trace_digest"]).mkdir(parents=True)
    (out / "study.yml").unlink()
    (out / "study.yml").mkdir()
    with pytest.raises(hcddl.HcddlError, match="cannot write"):
        hcddl.study(study, out=out)
    (out / "study.yml").rmdir()
    hcddl.study(study, out=out)
    assert before < made(out)
    assert tables(out) == tables(hcddl.study(study, out=tmp_path / "fresh").dir)
    assert (
        sum((out / "deployments" / run["run"] / run["trace_digest"]).is_dir() for run in rows(out / "runs.csv")) == 12
    )


@pytest.mark.parametrize("change", [{"training.batch_size": 8}, {"seeds.repeats": 2}, {"target_accuracy": 0.7}])
def test_any_other_change_is_refused_and_changes_nothing(tmp_path, change):
    study = tuned()
    before = made(hcddl.study(study, out=tmp_path).dir)
    study["axes"]["network.lan.latency"].append("2ms")
    with pytest.raises(hcddl.HcddlError, match="before it was changed"):
        hcddl.study(study, out=tmp_path, set=change)
    assert made(hcddl.study(tuned(), out=tmp_path).dir) == before


@pytest.mark.parametrize(
    ("cost", "column"),
    [("trips", "updates_to_target"), ("wan_bytes", "wan_bytes_to_target"), ("energy", "energy_to_target_j")],
)
def test_a_cost_is_compared_with_the_baseline(cost, column):
    sets = {"rank_by": cost, "evaluation.every": 1, "devices.workers": "pi-4b"}
    study = hcddl.study(small(baseline="FedAvg"), set=sets)
    logs = [math.log(value) for value in study.runs[column].to_pylist()]
    for line, own in zip(study.to_markdown().splitlines()[3:], (logs[3:6], logs[6:]), strict=True):
        low, high = stats.ttest_rel(logs[:3], own).confidence_interval(1 - 0.05 / 2)
        assert line.endswith(f"| {math.exp((low + high) / 2):.2f} [{math.exp(low):.2f}, {math.exp(high):.2f}] |")


def test_wan_bytes_are_those_of_the_global_server(caplog):
    caplog.set_level(logging.DEBUG, "hcddl")
    for run in hcddl.study(small(seeds={"repeats": 1}), threads=1).runs.to_pylist():
        sent = 0
        for record in (record for record in caplog.records if record.fields.get("run") == run["run"]):
            event = record.fields
            if record.name == "hcddl.commit" and (event["node"], event["version"]) == (
                "global",
                run["commits_to_target"],
            ):
                break
            if record.getMessage().startswith("send") and "global" in (event["from"], event["to"]):
                sent += event["bytes"]
        assert sent == run["wan_bytes_to_target"]
        assert (sent < run["bytes_to_target"]) == (run["method"] == "tree")


def test_a_worker_has_the_same_device_in_every_topology(caplog):
    caplog.set_level(logging.DEBUG, "hcddl.job")
    durations = []
    for servers in (0, 2, 4):
        caplog.clear()
        hcddl.simulate(SCENARIO, set={"topology.local_servers": servers, "training.rounds": 1})
        ends = [record.fields for record in caplog.records if "start_s" in record.fields]
        durations.append({end["node"]: end["time_s"] - end["start_s"] for end in ends if end["kind"] == "train"})
    assert len(set(durations[0].values())) == 6
    assert durations[1] == pytest.approx(durations[0]) == durations[2]


def test_the_overview_marks_the_best_and_its_equals():
    rates = {"best": 0.3, "twin": 0.299, "slow": 0.03, "slower": 0.02, "never": 1e-6}
    axes = {"method": {name: {POLICY: "fedavg", RATE: rate} for name, rate in rates.items()}}
    study = hcddl.study(small(axes=axes, seeds={"repeats": 6}))
    cells = dict(re.findall(r"\| (\w+) \| (.*) \|", (study.report().parent / "overview.md").read_text()))
    assert sorted([cells["best"][0], cells["twin"][0]]) == ["*", "="]
    assert cells["slow"][0].isdigit()
    assert cells["never"] == "not reached"
    assert cells["best"] in study.answer


@pytest.mark.slow
def test_any_label_compiles_with_pdftex(tmp_path):
    labels = ["α = 0.1", "".join(map(chr, [*range(32, 127), *range(161, 0x400), *range(0x2010, 0x2090)])) + "速😀"]
    study = hcddl.study(
        small(axes={POLICY: dict(zip(labels, ["fedavg", "fedasync"], strict=True))}, baseline=labels[0])
    )
    shutil.copytree(study.report().parent, tmp_path, dirs_exist_ok=True)
    assert r"$\alpha$ = 0.1" in study.to_latex()
    text = r"\documentclass{article}\begin{document}\tiny\input{answer}\input{overview}\end{document}"
    (tmp_path / "paper.tex").write_text(text)
    subprocess.run(["pdflatex", "-halt-on-error", "paper.tex"], cwd=tmp_path, check=True, stdin=subprocess.DEVNULL)


@pytest.mark.parametrize(
    ("keys", "words"),
    [
        ({"baseline": "fedavg"}, "no method `fedavg`.*FedAvg, FedBuff, tree"),
        ({"rank_by": "bytes"}, "rank_by.*`bytes`.*wan_bytes"),
        ({"rank_by": "trips", "scenario": {**SCENARIO, "training": {}}}, "no target"),
        ({"seeds": {"repeats": 2, "init": 2}}, "`init` is set too"),
        ({"seeds": {"tuning": 2}}, "nothing is tuned"),
        ({"axes": {"method": {"a": {"tuned": [RATE]}}}}, "axes.method.a.tuned.*lists of values"),
        ({"axes": {"method": {"a": {RATE: 1, "tuned": {RATE: [1, 2]}}}}}, "would replace"),
        ({"axes": {RATE: [1, 2], "method": {"a": {"tuned": {RATE: [1, 2]}}}}}, "both set"),
    ],
)
def test_mistakes(keys, words):
    with pytest.raises(hcddl.HcddlError, match=f"(?s){words}"):
        hcddl.study(small(**keys))


def test_unequal_tuning_is_reported():
    study = tuned()
    study["axes"]["method"]["FedAvg"] = METHODS["FedAvg"]
    with pytest.warns(match="unequal tuning|edge"):
        assert "some try 2 sets of options, but `FedAvg` 1" in hcddl.study(study).answer


def test_the_benchmark_has_every_algorithm_with_one_model(scenarios):
    study = yaml.safe_load((scenarios / "studies/benchmark.yml").read_text())
    methods = study["axes"]["method"].values()
    shipped = {getattr(hcddl.algorithms, name).__module__.rpartition(".")[2] for name in hcddl.algorithms.__all__}
    assert shipped - {method[POLICY] for method in methods} == {"ifca"}
    study["axes"][RATE] = [1]
    study["axes"]["condition"] = {"mobile": study["axes"]["condition"]["mobile"]}
    sets = {"seeds": {"repeats": 1, "tuning": 1}, "training.target_accuracy": 0.5}
    done = hcddl.study(study, set=sets, check=True)
    assert not [note for note in json.loads((done.dir / "outline.json").read_text())["notes"] if "edge" not in note]
    assert done.runs["time_to_target_s"].null_count == 0


def test_python_is_set_up_only_for_the_methods_that_need_it(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    hosts = tmp_path / "hosts.ini"
    hosts.write_text("".join(f"h{at} ansible_connection=local hcddl_address=127.0.0.1\n" for at in range(2)))
    scenario = {"topology": "flat(1)", "model": "softmax", "training": {"rounds": 2}}
    study = {"scenario": scenario, "axes": {"tiers.global.policy": ["fedavg", "mifa"]}, "seeds": {"repeats": 1}}
    # This process would ship the components of all other tests.
    devices = f"hcddl.Devices('hosts.ini', python={sys.executable!r})"
    code = f"import hcddl; print(hcddl.study({study}, on={devices}, out='out').runs['commits'].to_pylist())"
    assert subprocess.check_output([sys.executable, "-c", code], cwd=tmp_path, text=True).endswith("[2, 2]\n")


def test_energy_needs_the_power_of_every_device():
    with pytest.raises(hcddl.ScenarioError, match="load_watts"):
        hcddl.study(small(), set={"rank_by": "energy", "devices.workers": "fixed(20ms)"})


def test_a_steady_microsecond_wins_nothing():
    scenario = {"topology": "flat(2)", "model": "softmax", "training": {"target_accuracy": 0.8, "rounds": 300}}
    axes = {"devices.workers": ["fixed(20ms)", "fixed(20001us)"]}
    study = hcddl.study({"scenario": scenario, "axes": axes, "seeds": {"repeats": 3}}, set={"evaluation.every": 1})
    assert "Undecided" in study.answer
