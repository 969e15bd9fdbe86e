"""The viewer's server: its guards, and what it reads."""

import gc
import json
import os
import shutil
import time
from urllib.parse import urlencode, urlsplit

import pytest
from view_support import SCENARIO, STUDY, api, request, started

import hcddl

pytestmark = pytest.mark.filterwarnings("ignore:.*chance level")


@pytest.fixture
def root(tmp_path):
    return hcddl.simulate(SCENARIO, out=tmp_path / "runs/good").dir.parent


@pytest.fixture
def url(root):
    # Closing a Python viewer would wait for the next poll.
    with started(root.parent, "view --port 0") as (process, url):
        assert urlsplit(url).hostname == "127.0.0.1"
        yield url
    assert process.returncode == 0


def states(url, study=""):
    return {run["id"]: run["state"] for run in api(url, "runs", study)["runs"]}


def test_only_loopback_names_are_answered(url):
    for path in ("/", "/main.js", "/api/runs", "/report?id=good"):
        for host in ("localhost", "LOCALHOST:9", "127.0.0.1:80", "[::1]:80"):
            assert request(url, path, Host=host).status == 200
        for host in ("other.example", "localhost.example", "127.0.0.1.example", "other@localhost", ""):
            assert request(url, path, Host=host).status == 403


def test_another_address_needs_a_token(root):
    with hcddl.view(root, host="0.0.0.0", port=0) as viewer:
        url, token = viewer.url.split("?token=")
        cookie = request(url, f"/?token={token}").getheader("Set-Cookie").split(";")[0]
        for path in ("/?", "/api/curves?id=good", "/report?id=good"):
            for wrong in ("", "&token=", f"&token={token[:-1]}"):
                assert request(url, path + wrong, Cookie=cookie + "0", Authorization="Bearer ").status == 401
            assert request(url, path, Cookie=f"a=b; {cookie}", Host="lab.example").status == 200
            assert request(url, path, Authorization=f"Bearer {token}").status == 200
    with pytest.raises(ConnectionRefusedError):
        request(url, "/")


def test_bad_options_are_explained(root, url, monkeypatch):
    with pytest.raises(hcddl.HcddlError, match="choose another --port"):
        hcddl.view(root, port=urlsplit(url).port)
    with pytest.raises(hcddl.HcddlError, match="cannot serve .*absent"):
        hcddl.command("view", root / "absent")
    monkeypatch.setenv("HCDDL_VIEW_TOKEN", "short")
    with pytest.raises(hcddl.HcddlError, match="16 or more"):
        hcddl.view(root)


def test_nothing_outside_the_directory_is_served(root, url):
    outside = hcddl.simulate({**SCENARIO, "name": "private"}, out=root.parent / "outside").dir
    (root / "link").symlink_to(outside)
    for run in ("../outside", outside, "link", "good/../../outside", "../outside/0", "\0"):
        for path in ("/api/run", "/api/scenario", "/api/timeline", "/report"):
            assert request(url, f"{path}?{urlencode({'id': run})}").status == 404
    for path in ("/../outside/plan.yml", "/good/model.safetensors"):
        assert request(url, path).status == 404
    for name, part in (("plan.yml", "scenario"), ("metrics.csv", "curves"), ("live/nodes.json", "nodes")):
        copy = shutil.copytree(root / "good", root / part)
        (copy / name).unlink()
        (copy / name).symlink_to(outside / name)
        assert "outside the served" in api(url, part, part)["error"]
        assert "outside the served" in request(url, f"/report?id={part}").text
    (root / "good/deploy.json").write_text('{"hosts": [{"host": {"name": "../../../outside"}}]}')
    (root / "good/hosts").mkdir()
    assert "outside the served" in api(url, "hosts", "good")["error"]
    assert "private" not in request(url, "/api/runs").text


def test_nothing_is_written(root, url):
    before = {path: path.stat().st_mtime_ns for path in root.rglob("*")}
    for path in ("/", "/api/run?id=good", "/report?id=good"):
        assert [request(url, path, method).status for method in ("GET", "POST", "DELETE")] == [200, 405, 405]
    assert {path: path.stat().st_mtime_ns for path in root.rglob("*")} == before


def test_a_damaged_run_is_marked_and_the_others_load(root, url):
    names = ("summary.json", "plan.yml", "metrics.csv", "provenance.json", "live/status.json")
    for name in names:
        (shutil.copytree(root / "good", root / f"bad-{os.path.basename(name)}") / name).write_text("{[\n")
    pipe = shutil.copytree(root / "good", root / "pipe", ignore=shutil.ignore_patterns("plan.yml"))
    # A scenario of this name does not make its folder a run.
    (root / "plan.yml").write_text(json.dumps(SCENARIO))
    os.mkfifo(pipe / "plan.yml")
    damaged = [f"bad-{os.path.basename(name)}" for name in names]
    assert states(url) == {"good": "finished", "pipe": "damaged", **dict.fromkeys(damaged, "damaged")}
    assert all(name[4:] in api(url, "run", name)["run"]["problem"] for name in damaged)


def test_curves_follow_a_file_that_grows_or_is_rewritten(root, url):
    file = root / "good/metrics.csv"
    assert len(api(url, "curves", "good")["rows"]) == 7
    text = "version,loss\n" + "".join(f"{row},1\n" for row in range(5000))
    file.write_text(text + "5000,N")
    assert [row[0] for row in api(url, "curves", "good")["rows"]] == [*range(0, 5000, 4), 4999]
    file.write_text(text + "5000,NaN\n")
    assert api(url, "curves", "good")["rows"][-2:] == [[4996, 1], [5000, None]]
    file.write_text("version,loss\n0,low\n")
    assert api(url, "curves", "good") == {"error": "metrics.csv:2: expected a number, found `low`"}


def test_a_study_agrees_with_its_table(root, url):
    (root / "study.yml").write_text(json.dumps(STUDY))
    table = hcddl.study(root / "study.yml", out=root / "sweep", view=True).runs.to_pylist()
    for row, run in zip(table, api(url, "runs", "sweep")["runs"], strict=True):
        assert all(run["settings"][axis] == str(row[axis]) for axis in STUDY["axes"])
        assert run["settings"]["seeds.interleaving"] == row["interleaving_seed"]
        assert run["loss"] == row["loss"] == api(url, "curves", run["id"])["rows"][-1][5]


def test_a_running_study_is_told_from_a_killed_one(root, url):
    endless = {**STUDY, "axes": {"training.rounds": [10**7]}}
    with started(root.parent, "study s.yml --threads 1 --out runs/long --view", endless) as (process, own):
        while not (root / "long/live/0/now.json").exists():
            assert process.poll() is None
            time.sleep(0.05)
        assert states(own, ".") == {"./0": "running"} and states(url)["long"] == "running"
        assert api(own, "nodes", "./0")["roles"] == "sww"
        process.kill()
    assert states(url, "long") == {"long/0": "killed"} and states(url)["long"] == "killed"


@pytest.mark.parametrize("release", ["ee39709", "8a7e745", "0.2.0", "0.3.0"])
def test_runs_of_earlier_releases_are_shown(root, url, scenarios, release):
    shutil.unpack_archive(scenarios.parent / f"tests/compat/releases/{release}.tar.gz", root)
    found = states(url)
    assert len(found) > 25 and "damaged" not in found.values()
    assert len(states(url, "study/whole")) == 6
    for run in ("finished/async_tree", "deployed/finished/async_tree"):
        nodes = api(url, "timeline", run)["nodes"]
        assert nodes["names"][nodes["parents"][nodes["names"].index("worker3")]] == "local2"
        assert found[run] == "finished" and api(url, "curves", run)["rows"]
    assert api(url, "hosts", "deployed/finished/sync")[0]["memory_bytes"] > 0


def test_a_run_without_snapshots_is_played_from_its_timeline(root, url):
    faults = {
        "detection": "10ms",
        "events": [{"at": "300ms", "crash": "worker1"}, {"at": "700ms", "restart": "worker1"}],
    }
    shutil.rmtree(hcddl.simulate({**SCENARIO, "faults": faults}, out=root / "old").dir / "live")
    history = api(url, "timeline", "old")["history"]
    assert [event["kind"] for event in history["events"]] == ["lost", "back"] and history["frames"]
    assert all((frame["states"][1] == "l") == (0.3 <= frame["time_s"] < 0.7) for frame in history["frames"])


def test_a_viewer_changes_no_digest(capsys):
    printed, counts = [], []

    def watch(_):
        printed.extend(capsys.readouterr().err.split())
        counts.append(api(printed[1], "curves", ".")["count"])
        assert states(printed[1]) == {".": "running"}

    watched, alone = hcddl.simulate(SCENARIO, view=True, on_round=watch), hcddl.simulate(SCENARIO)
    assert counts == [1, 2, 3, 4, 5, 6, 7] and states(printed[1]) == {".": "finished"}
    assert watched.summary.trace_digest == alone.summary.trace_digest
    assert watched.summary.weight_digest == alone.summary.weight_digest
    del watched
    gc.collect()
    with pytest.raises(ConnectionRefusedError):
        request(printed[1], "/")
