"""The small cases on Ray."""

import sys
from pathlib import Path

import cases
from cases import RAY, write

PLUGIN = """
import os, pathlib, hcddl
from helpers.scale import SCALE

@hcddl.aggregator
def scaled(updates, weights, model, *, file):
    print("output must not disturb the results")
    if not os.path.exists("/run/work/pytest") and not os.path.exists("/run/killed"):
        pathlib.Path("/run/killed").touch()
        os.kill(os.getpid(), 9)
    return updates[0] * SCALE * float(pathlib.Path(file).read_text())
"""


def test_files_and_plugins_reach_the_nodes_and_a_killed_run_is_repeated(tmp_path):
    rows = "a,b,y\n" + "".join(f"{i % 7}.5,{i % 11}.25,{'pq'[i % 7 > 3]}\n" for i in range(200))
    for name in ("tables/beside.csv", "cache/cached.csv", "sites/worker1/train.csv", "sites/worker2/train.csv"):
        write(name, rows)
    write("plugin.py", PLUGIN)
    write("helpers/scale.py", "SCALE = float(open('scale').read())")
    write("scale", "0.5")
    write("factor.txt", "0.25")
    write("studies/two.yml", "{name: flat, workers: 2}")
    write("studies/latency.csv", "1ms\n7ms\n")
    text = f"""
scenario:
  model: softmax
  data_dir: ../cache
  training: {{rounds: 3}}
  network: {{lan: {{latency: {{name: empirical, csv: latency.csv}}}}}}
  tiers: {{global: {{policy: sync, aggregator: "scaled({tmp_path}/factor.txt)"}}}}
axes:
  source:
    beside: {{topology: two.yml, dataset: {{name: table, train: ../tables/beside.csv, label: y}}}}
    cached: {{topology: two.yml, dataset: {{name: table, train: cached.csv, label: y}}}}
    sites: {{topology: two.yml, sites: ../sites, dataset: {{name: table, label: y}}}}
seeds: {{data: 2, init: 1, interleaving: 2}}
keep: [predictions]
"""
    file, options = write("studies/study.yml", text), {"program": cases.PIP, "HCDDL_PYTHON": "plugin"}
    cases.study(file, out="here", **options)
    cases.study(file, *RAY, "--ship", "scale", **options)
    cases.assert_same_tables()
    assert Path("/run/killed").exists()


def test_ctrl_c_cancels_the_tasks():
    cases.press_ctrl_c(cases.start(cases.endless(), *RAY))


def test_an_unreachable_cluster_and_a_missing_package_are_named():
    ray = [cases.small(), "--on", "ray"]
    assert "cannot reach the Ray cluster at `127.0.0.1:9`" in cases.study(*ray, code=1, RAY_ADDRESS="127.0.0.1:9")
    assert "ray://HOST:10001" in cases.study(*ray, "--address", "http://127.0.0.1:8265", code=2)
    Path(write("bare", f'#!/bin/sh\nexec "{sys.executable}" -S "$@"\n')).chmod(0o755)
    assert "hcddl[ray]" in cases.study(*ray, "--python", "./bare", code=2)


def test_a_flower_app_gives_the_local_results():
    cases.runs_a_flower_app(RAY)
