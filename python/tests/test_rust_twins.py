"""A policy gives the same run in Python as in Rust. tests/algorithms/twins.rs has the twins."""

import json
import os
import random
import shutil
import subprocess
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest
from safetensors.numpy import load_file

import hcddl

ROOT = Path(__file__).parents[2]
pytestmark = pytest.mark.filterwarnings("ignore")


def chosen(mask, items):
    return [item for place, item in enumerate(items) if mask >> (place % 8) & 1]


class TwinScripted(hcddl.Policy):
    hears_parent = True

    def __init__(self, script, pushes=False):
        self.script, self.decides_pushes, self.events = script, pushes, 0

    def on(self, event, server):
        line = SimpleNamespace(**self.script[self.events % len(self.script)])
        self.events += 1
        busy, pending = [c.id for c in server.children if c.busy], [u.id for u in server.pending]
        return hcddl.Verdict(
            fold=dict.fromkeys(chosen(line.fold, pending), line.weight),
            drop=chosen(line.drop, pending),
            cancel=chosen(line.cancel, busy),
            collect=chosen(line.collect, busy),
            reply=dict.fromkeys(chosen(line.reply, server.free()) + chosen(line.reply_busy, busy), line.steps),
            timer=line.timer_ms / 1000,
            push=self.decides_pushes and line.push,
        )


class Cached:
    last = None

    def rule(self, model, updates):
        last = self.last or {}
        known = sum(last.values()) / len(self.server.children)
        news = hcddl.average(u.delta - last.get(u.child, 0) for u in updates)
        self.last = last | {u.child: u.delta for u in updates}
        return model + 0.5 * (known + news)


class TwinBuffered(Cached, hcddl.Buffered):
    pass


class TwinRounds(Cached, hcddl.Rounds):
    pass


def in_rust(folder, *arguments, program=None):
    program = program or Path(os.environ["HCDDL_BIN"]).parent / "examples/twins"
    done = subprocess.run([program, *arguments], cwd=folder, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return done.stderr


def both(folder, scenario):
    for twin in (TwinScripted, TwinBuffered, TwinRounds):
        hcddl.policy(twin)
    (folder / "s.yml").write_text(scenario if isinstance(scenario, str) else json.dumps(scenario))
    in_rust(folder, "sim", "s.yml", "--out", "rust")
    hcddl.simulate(folder / "s.yml", out=folder / "python")
    return [json.loads((folder / run / "summary.json").read_text()) for run in ("rust", "python")]


def scripted(draw, **options):
    def line():
        rare = {key: draw.getrandbits(8) * (draw.random() < 0.2) for key in ("drop", "cancel", "collect", "reply_busy")}
        return rare | {
            "fold": draw.getrandbits(8) & ~rare["drop"],
            "reply": draw.getrandbits(8),
            "weight": draw.choice([0.25, 0.5, 1.0]),
            "steps": draw.choice([0, 0, 1, 5]),
            "timer_ms": draw.randint(10, 60),
            "push": draw.random() < 0.5,
        }

    return {"policy": {"name": "twin_scripted", "script": [line() for _ in range(23)], **options}}


@pytest.mark.parametrize("seed", range(24))
def test_drawn_verdicts_give_the_same_run(seed, tmp_path):
    draw = random.Random(seed)
    local = [None, {"policy": "fedavg"}, scripted(draw), scripted(draw, pushes=True)][seed % 4]
    scenario = {
        "topology": {"name": "tree", "fanout": [3, 3]} if local else "flat(5)",
        "tiers": {"global": scripted(draw)} | ({"local": local} if local else {}),
        "learner": {"name": "quadratic", "dimensions": 4},
        "training": {"rounds": 25, "update": "delta", "local": {"steps": 3}},
        "devices": {"workers": {"name": "fixed", "step_time": "lognormal(5ms, 0.7)"}},
        "network": {"lan": {"latency": "uniform(1ms, 9ms)"}},
    }
    if seed % 3 == 0:
        scenario["faults"] = {"dropout": 0.1, "events": [{"at": "0.1s", "crash": "local2" if local else "worker2"}]}
    rust, python = both(tmp_path, scenario)
    assert rust["commits"] == 25
    for key in ("trace_digest", "weight_digest", "gradient_steps", "dropped_updates", "bytes_down", "result"):
        assert rust[key] == python[key], key


def readme_tree(tiers):
    lines = (ROOT / "scenarios/async_tree.yml").read_text().splitlines()
    return "\n".join(f"tiers: {tiers}" if line.startswith("tiers:") else line for line in lines)


@pytest.mark.parametrize("local", ["fedasync", "twin_rounds(1)", "{name: twin_buffered, size: 2, concurrency: 1}"])
def test_the_readmes_rule_gives_the_same_model(local, tmp_path):
    rust, python = both(tmp_path, readme_tree(f"{{global: {{policy: twin_buffered}}, local: {{policy: {local}}}}}"))
    assert rust["trace_digest"] == python["trace_digest"]
    one, other = (load_file(tmp_path / run / "model.safetensors") for run in ("rust", "python"))
    assert max(np.abs(one[name] - other[name]).max() for name in one) < 1e-5


def test_a_rust_program_deploys_replays_and_warns(tmp_path):
    line = {"fold": 255, "reply": 255, "reply_busy": 1, "weight": 1, "timer_ms": 900, "push": False}
    line |= dict.fromkeys(["drop", "cancel", "collect", "steps"], 0)
    local = {"policy": {"name": "twin_scripted", "script": [line]}, "update": "delta"}
    (tmp_path / "s.yml").write_text(readme_tree(json.dumps({"global": {"policy": "twin_buffered"}, "local": local})))
    assert "is busy" in in_rust(tmp_path, "deploy", "s.yml", "--local", "--set=training={rounds: 10}", "--out=real")
    in_rust(tmp_path, "replay", "real")


def test_results_of_another_build_draw_a_warning(tmp_path):
    rebuilt = Path(shutil.copy(Path(os.environ["HCDDL_BIN"]).parent / "examples/twins", tmp_path))
    with rebuilt.open("ab") as file:
        file.write(b"edited")
    scenario = {"topology": "flat(2)", "model": "softmax", "training": {"rounds": 2}}
    for policy in ("twin_buffered(2)", "fedavg"):
        study = {"scenario": scenario, "axes": {"tiers.global.policy": ["fedasync", policy]}, "seeds": {"repeats": 1}}
        (tmp_path / "study.yml").write_text(json.dumps(study))
        said = [in_rust(tmp_path, "study", "study.yml", "--out", policy, program=one) for one in (None, None, rebuilt)]
        assert ["another build" in text for text in said] == [False, False, policy != "fedavg"]
