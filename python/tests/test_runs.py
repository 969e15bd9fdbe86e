"""Runs, studies and their results: the same as those of the program."""

import asyncio
import gc
import json
import pickle
import warnings

import numpy as np
import pytest

import hcddl
from hcddl import _hcddl

SMALL = {"topology": "flat(3)", "model": "softmax", "training": {"rounds": 20}}


def digests(summary):
    return summary["trace_digest"], summary["weight_digest"]


def test_every_scenario_has_the_digests_of_the_program(scenarios, program, tmp_path):
    files = sorted(path for path in scenarios.glob("*.yml") if path.name != "ten_thousand_workers.yml")
    assert len(files) > 9
    for number, file in enumerate(files):
        options = ["--timing-only", "--no-timeline", "--seed", "3", "--set", "training.rounds=3"]
        printed = program("sim", str(file), "--json", "--out", str(tmp_path / str(number)), *options)
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")
            run = hcddl.simulate(file, seed=3, timing_only=True, timeline=False, set={"training.rounds": 3})
        assert digests(vars(run.summary)) == digests(json.loads(printed)), file.name


def test_weights_are_those_of_the_program(scenarios, program, tmp_path):
    printed = program("sim", str(scenarios / "quickstart.yml"), "--json", "--out", str(tmp_path / "run"))
    for threads in (1, 2):
        run = hcddl.simulate(scenarios / "quickstart.yml", threads=threads)
        assert digests(vars(run.summary)) == digests(json.loads(printed))
    ours, theirs = run.weights, hcddl.load(tmp_path / "run").weights
    assert ours.keys() == theirs.keys() and all(np.array_equal(ours[name], theirs[name]) for name in ours)


def test_a_scenario_is_text_a_dictionary_or_a_file(tmp_path):
    text = "topology: flat(3)\nmodel: softmax\ntraining: {rounds: 20}\n"
    (tmp_path / "scenario.yml").write_text(text)
    runs = [hcddl.simulate(source) for source in (text, SMALL, tmp_path / "scenario.yml", str(tmp_path / "scenario.yml"))]
    assert len({run.summary.weight_digest for run in runs}) == 1


def test_results_are_tables_and_arrays(tmp_path):
    run = hcddl.simulate(SMALL, set={"evaluation.every": 5}, out=tmp_path / "run")
    assert run.metrics["version"].to_pylist() == [0, 5, 10, 15, 20]
    assert run.commits.num_rows == 20 and set(run.timeline["what"].to_pylist()) >= {"train"}
    assert run.accuracy == run.metrics["accuracy"][-1].as_py() > 0.3
    assert run.weights["linear1.weight"].shape == (64, 10)
    assert run.report().read_text().startswith("<!doctype html>") and "<iframe" in run._repr_html_()
    assert "20 commits" in repr(run) and repr(hcddl.load(tmp_path / "run")) == repr(run)
    assert f"weights: {run.summary.weight_digest}: the digest of the run" in hcddl.replay(run)


def test_mistakes_have_a_place():
    with pytest.raises(hcddl.ScenarioError) as error:
        hcddl.simulate("topology: flat(3)\nmodel: softmax\ntraining:\n  ronds: 3\n")
    error = error.value
    assert (error.line, error.path, error.next_step) == (4, "training.ronds", "did you mean `rounds`?")
    assert "rounds" in error.allowed
    with pytest.raises(hcddl.HcddlError, match="neither the directory of a run nor of a study"):
        hcddl.load("/")


def test_warnings_are_those_of_python():
    with pytest.warns(hcddl.HcddlWarning, match="training.optimizer"):
        hcddl.simulate(SMALL, set={"training.optimizer": "adam", "tiers.global.policy": "async"})


def test_runs_may_go_on_side_by_side():
    async def both():
        return await asyncio.gather(*(hcddl.simulate_async(SMALL, seed=seed) for seed in (1, 2, 1)))

    first, other, again = asyncio.run(both())
    assert first.summary.weight_digest == again.summary.weight_digest != other.summary.weight_digest


def test_a_study_has_statistics(tmp_path):
    text = """
study: workers
question: How many?
scenario: scenario.yml
axes: {workers: {two: {topology: flat(2)}, four: {topology: flat(4)}}}
seeds: {data: 3, init: 1, interleaving: 1}
target_accuracy: 0.5
"""
    (tmp_path / "study.yml").write_text(text)
    (tmp_path / "scenario.yml").write_text("topology: flat(3)\nmodel: softmax\ntraining: {rounds: 30}\nevaluation: {every: 5}\n")
    study = hcddl.study(tmp_path / "study.yml")
    assert study.runs.num_rows == 6 and "6 of 6 runs" in repr(study)
    times = study.time_to_accuracy().to_pylist()
    assert all(row["median_low_s"] <= row["median_s"] <= row["median_high_s"] for row in times)
    with pytest.raises(hcddl.HcddlError, match="it has .*settings"):
        study.statistics("nothing")


def test_failures_of_commands_are_exceptions(tmp_path):
    (tmp_path / "x.yml").write_text("topology: flat(2)\nmodel: softmax\ntraining: {rounds: 2}\nexpect: {accuracy_min: 0.999}\n")
    with pytest.raises(hcddl.HcddlError, match="1 failed"):
        hcddl.command("test", str(tmp_path / "x.yml"))


def test_arrays_go_with_their_run():
    x, y = np.zeros((64, 4), np.float32), np.arange(64) % 2
    run = hcddl.simulate("topology: flat(2)\nmodel: softmax\ntraining: {rounds: 1}\n", data=((x, y), (x, y)))
    assert len([name for name in _hcddl.names("data") if name.startswith("arrays_")]) == 1
    del run
    gc.collect()
    assert not [name for name in _hcddl.names("data") if name.startswith("arrays_")]


def test_a_run_in_a_temporary_directory_stays_in_its_process(tmp_path):
    with pytest.raises(TypeError, match="give `out`"):
        pickle.dumps(hcddl.simulate(SMALL))
    kept = hcddl.simulate(SMALL, out=tmp_path / "run")
    assert pickle.loads(pickle.dumps(kept)).summary == kept.summary


def test_a_path_is_never_read_as_a_flag(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "--json").write_text("topology: flat(2)\nmodel: softmax\ntraining: {rounds: 2}\n")
    assert "softmax" in hcddl.check("--json")
    run = hcddl.simulate("--json", out="-run", seed=np.int64(3))
    assert run.summary.seeds == [3, 3, 3]
    assert run.summary.weight_digest in hcddl.replay(run) and run.report("-report").is_file()


@pytest.mark.parametrize("name, value", [("seed", -1), ("seed", 1.5), ("threads", 5000)])
def test_invalid_numbers_are_named(name, value):
    with pytest.raises(hcddl.HcddlError, match=f"{name}: expected .* found {value}"):
        hcddl.simulate(SMALL, **{name: value})
