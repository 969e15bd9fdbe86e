"""The viewer's page in headless Chromium. Every test also fails on a console error."""

import json
import os
import re
import shutil
import signal
import time

import pytest
from playwright.sync_api import expect, sync_playwright
from view_support import SCENARIO, STUDY, started

import hcddl

pytestmark = pytest.mark.filterwarnings("ignore:.*chance level")

expect.set_options(timeout=60_000)


@pytest.fixture(scope="module")
def tab():
    program = shutil.which(os.environ.get("HCDDL_TEST_CHROMIUM", "chromium"))
    assert program, "install chromium, or name the browser in HCDDL_TEST_CHROMIUM"
    # No name resolves, so the page must work without a network.
    flags = ["--disable-gpu", "--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"]
    with sync_playwright() as playwright:
        yield playwright.chromium.launch(executable_path=program, args=flags).new_page()


@pytest.fixture
def page(tab, tmp_path):
    """The list of `tmp_path/runs`, entered with a token."""
    errors = []
    tab.on("console", lambda message: message.type == "error" and errors.append(message.text))
    tab.on("pageerror", lambda error: errors.append(error.stack))
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("HCDDL_VIEW_TOKEN", "a-token-for-the-tests")
        (tmp_path / "runs").mkdir()
        with started(tmp_path, "view --port 0") as (_, url):
            tab.goto(url)
            yield tab
            tab.goto("about:blank")
    assert not errors


def node(page, name, state):
    return page.get_by_role("img", name=re.compile(f"^{name}: ({state})$"))


def expect_live(page, process, run, letter, state):
    """Holds the writer while worker1 is in a state, so that a slow browser cannot miss it."""
    now = run / "live/now.json"
    while not now.exists() or json.loads(now.read_text())["states"][1] != letter:
        assert process.poll() is None, process.stdout.read()
        time.sleep(0.02)
    process.send_signal(signal.SIGSTOP)
    try:
        expect(node(page, "worker1", state)).to_be_visible()
        expect(page.locator(".title .badge")).to_have_text("running")
    finally:
        process.send_signal(signal.SIGCONT)


def expect_end(page, process, run):
    assert process.wait(120) == 0, process.stdout.read()
    expect(page.locator(".title .badge")).to_have_text("finished")
    expect(page.locator("figcaption", has_text="loss")).to_contain_text(f"{hcddl.load(run).loss:.4g}")


def test_a_simulation_is_followed_and_played_back(page, tmp_path):
    faults = {"detection": "100ms", "events": [{"at": "1s", "crash": "worker1"}, {"at": "3s", "restart": "worker1"}]}
    command, run = "sim s.yml --set training.rounds=30 --clock real --out runs/a --view -q", tmp_path / "runs/a"
    page.goto(f"{page.url}#since=0")
    with started(tmp_path, command, {**SCENARIO, "faults": faults, "network": {"lan": {"latency": "100ms"}}}) as (
        process,
        _,
    ):
        expect_live(page, process, run, "l", "lost")
        expect_end(page, process, run)
    expect(node(page, "worker1", "idle|waiting|computing|sending")).to_be_visible()
    page.get_by_role("button", name="worker1 crashed").press("Enter")
    expect(page.locator(".bottleneck")).to_contain_text("worker1 is lost")
    page.get_by_role("slider").press("Home")
    expect(node(page, "worker1", "lost")).to_be_hidden()
    page.keyboard.press("Tab")
    page.keyboard.press("Space")
    expect(page.get_by_role("slider")).not_to_have_value("0")


def test_a_deployment_is_followed_while_a_killed_worker_comes_back(page, tmp_path):
    scenario = {**SCENARIO, "devices": {"workers": "fixed(500ms)"}, "deploy": {"paced": True, "threads": 1}}
    command, run = "deploy s.yml --set training.rounds=30 --local --out runs/a --view -q", tmp_path / "runs/a"
    page.goto(f"{page.url}#since=0")
    with started(tmp_path, command, scenario) as (process, _):
        expect_live(page, process, run, "c", "computing")
        supervisor = json.loads(next((run / "local").rglob("agent.json")).read_text())
        os.kill(supervisor["nodes"][1]["pid"], signal.SIGKILL)
        expect_live(page, process, run, "l", "lost")
        expect_live(page, process, run, "c", "computing")
        expect_end(page, process, run)
    expect(page.get_by_role("button", name="worker1 is back")).to_be_visible()
    expect(page.get_by_role("log")).to_contain_text("restarting worker1")
    expect(page.get_by_role("row", name="localhost").get_by_role("cell").last).to_have_text("1")
    expect(page.get_by_role("img", name="Chart of Memory")).to_be_visible()


def test_runs_are_sorted_filtered_and_compared_by_keyboard(page, tmp_path):
    for name, rounds in (("a", 9), ("b", 10), ("c", 2)):
        hcddl.simulate(SCENARIO, set={"training.rounds": rounds}, out=tmp_path / "runs" / name)
    (tmp_path / "runs/c/summary.json").write_text("{")
    expect(page.locator("tr", has_text="summary.json")).to_contain_text("damaged")
    page.get_by_role("button", name="Commits").press("Enter")
    expect(page.locator(".runs a")).to_have_text(["b", "a", "c"])
    page.get_by_role("button", name="Clear selection").press("Enter")
    page.keyboard.press("Tab")
    page.keyboard.insert_text("finished softmax")
    expect(page.locator(".runs a")).to_have_text(["b", "a"])
    page.get_by_label("Compare b").press("Space")
    for key in ("Tab", "Tab", "Space"):
        page.keyboard.press(key)
    expect(page.locator(".differences tbody tr > *")).to_have_text(["training.rounds", "10", "9"])
    losses = [f"{name}{hcddl.load(tmp_path / 'runs' / name).loss:.4g}" for name in "ba"]
    page.get_by_label("log scale").press("Space")
    page.keyboard.press("Tab")
    for axis in ("time", "bytes", "energy"):
        page.keyboard.press("ArrowRight")
        expect(page.get_by_role("radio", name=axis)).to_be_checked()
        expect(page.locator("figure", has_text="loss").locator("li")).to_have_text(losses)
    page.goto(page.get_by_role("link", name="Full report").evaluate("link => link.href"))
    expect(page).to_have_title("2 runs and studies")


def test_names_and_log_lines_stay_text(page, tmp_path):
    text = "<em>é&amp;#?%41"
    run = hcddl.simulate({**SCENARIO, "name": text}, out=tmp_path / "runs" / text).dir
    nodes = run / "live/nodes.json"
    nodes.write_text(nodes.read_text().replace("worker1", text))
    (run / "metrics.csv").write_text(f"version,site_loss[{text}]\n0,1\n")
    host = {"name": text, "nodes": [1], "samples": [[0, 1, 2, 61.5]], "log": [{"source": text, "text": text}]}
    (run / "live/hosts.json").write_text(json.dumps([host]))
    (run / "live/history.json").write_text("{")
    page.get_by_role("link", name=text).click()
    for place in ("h1", ".topology", "figure:has-text('loss per site')", "[role=log]", "details"):
        expect(page.locator(place)).to_contain_text(text)
    expect(page.locator("figure", has_text="Temperature")).to_contain_text("61.5 °C")
    expect(page.get_by_role("alert")).to_have_text("live/history.json is damaged")
    assert page.locator("em").count() == 0


def test_the_bottleneck_is_that_of_the_critical_path(page, tmp_path):
    slow = {"devices.slowdown.worker2": 100}
    for policy, cause in (("sync", "worker2"), ("async", "the workers")):
        hcddl.simulate(SCENARIO, set={**slow, "tiers.global.policy": policy}, out=tmp_path / "runs" / f"{policy}-run")
        page.get_by_role("link", name=re.compile(rf"\b{policy}-run")).click()
        expect(page.locator(".bottleneck")).to_contain_text(f"Bottleneck: computing on {cause}")
        page.go_back()


def test_a_study_opens_with_its_winner_and_a_search_is_one_row(page, tmp_path):
    axes = {"tiers.global.optimizer": {"timid": "sgd(0.000001)", "bold": "sgd(0.25)"}}
    study = {**STUDY, "axes": axes, "seeds": {"data": 3, "init": 1, "interleaving": 1}}
    (tmp_path / "rates.yml").write_text(json.dumps(study))
    hcddl.study(tmp_path / "rates.yml", out=tmp_path / "runs/rates")
    target = {**SCENARIO, "training": {"rounds": 30, "target_accuracy": 0.5}}
    hcddl.tune(target, budget="500steps", out=tmp_path / "runs/tuned")
    page.reload()
    expect(page.locator("tbody tr:visible")).to_have_count(2)
    page.get_by_role("link", name="rates").click()
    expect(page.locator(".answer")).to_contain_text("bold wins")
    expect(page.get_by_alt_text("final accuracy against optimizer")).to_have_js_property("naturalWidth", 880)
    expect(page.get_by_text("A line is the mean of up to 3 seeds")).to_be_visible()


def test_clusters_collapse_and_open_on_a_narrow_dark_screen(page, tmp_path):
    hcddl.simulate({**SCENARIO, "topology": {"name": "tree", "fanout": [2, 40]}}, out=tmp_path / "runs/wide")
    page.set_viewport_size({"width": 390, "height": 700})
    page.get_by_role("link", name="wide").press("Enter")
    page.get_by_role("button", name="Dark theme").press("Enter")
    page.get_by_role("button", name="local2").press("Enter")
    page.keyboard.press("Tab")
    page.keyboard.press("Enter")
    expect(node(page, r"worker\d+", ".*")).to_have_count(10)
    expect(node(page, "worker41", ".*")).to_be_visible()
    expect(page.locator("html")).to_have_css("color-scheme", "dark")
    assert page.evaluate("document.documentElement.scrollWidth") == 390
