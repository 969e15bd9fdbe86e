"""Measures the viewer in headless Chromium: first paint, the delay of updates, and the cost to a watched run."""

import argparse
import json
import shutil
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from statistics import median

from playwright.sync_api import Page, sync_playwright

SCENARIOS = Path(__file__).parents[2] / "scenarios"
FLAGS = ["--disable-gpu", "--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"]
# Seconds from the start of the navigation to the frame after the one in which an element appears.
PAINTED = """async (query) => {
    while (!document.querySelector(query)) await new Promise(requestAnimationFrame);
    await new Promise(requestAnimationFrame);
    return performance.now() / 1000;
}"""


def simulate(program: str, scenario: str, out: Path, *options: str) -> float:
    command = [program, "sim", str(SCENARIOS / scenario), f"--out={out}", "--json", "--threads=1", *options]
    return float(json.loads(subprocess.run(command, check=True, capture_output=True).stdout)["wall_time_s"])


@contextmanager
def viewing(program: str, page: Page, directory: Path, route: str = "") -> Iterator[None]:
    """Opens the page on a new server, which has cached nothing."""
    command = [program, "view", str(directory), "--port=0"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as server:
        try:
            assert server.stdout
            page.goto(server.stdout.readline().strip() + route, wait_until="commit")
            yield
            page.goto("about:blank")
        finally:
            server.terminate()


def first_paint(program: str, page: Page, directory: Path, query: str) -> float:
    with viewing(program, page, directory):
        return float(page.evaluate(PAINTED, query))


def update_delays(program: str, page: Page, folder: Path) -> Iterator[float]:
    """From the time of the newest row in metrics.csv until the page shows its loss."""
    slow = ["--clock=real", "--set=network.lan.latency=650ms", "--set=evaluation.every=1"]
    scenario = folder / "slow.yml"
    scenario.write_text("{topology: flat(2), model: softmax, training: {rounds: 8, local: {steps: 1}}}")
    command = [program, "sim", str(scenario), f"--out={folder}/run", "-q", *slow]
    with viewing(program, page, folder, "#since=0"), subprocess.Popen(command, stdout=subprocess.DEVNULL):
        caption = page.locator("figcaption", has_text="loss")
        for _ in range(5):
            caption.evaluate(
                "node => new Promise(done => new MutationObserver(() => done())"
                ".observe(node, {childList: true, subtree: true}))"
            )
            yield time.time() - (folder / "run/metrics.csv").stat().st_mtime


def slowdown(program: str, page: Page, folder: Path, rounds: int) -> float:
    length = f"--set=training.rounds={rounds}"
    alone = simulate(program, "three_tier.yml", folder / "run", length)
    shutil.rmtree(folder / "run")
    with viewing(program, page, folder, "#since=0"):
        page.wait_for_selector("h1")
        watched = simulate(program, "three_tier.yml", folder / "run", length)
        page.wait_for_selector(".topology g")
    print(f"  {alone:.2f} s alone, {watched:.2f} s watched")
    return 100 * (watched / alone - 1)


def show(name: str, values: list[float]) -> None:
    print(f"{name}: median {median(values):.2f}, from {min(values):.2f} to {max(values):.2f}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", nargs="?", default="target/release/hcddl")
    parser.add_argument("--repeats", type=int, default=3)
    parser.add_argument("--rounds", type=int, default=2000, help="of the watched run")
    args = parser.parse_args()
    program, repeats = args.program, range(args.repeats)
    with tempfile.TemporaryDirectory() as name, sync_playwright() as playwright:
        page = playwright.chromium.launch(executable_path=shutil.which("chromium"), args=FLAGS).new_page()
        many, large = Path(name, "many"), Path(name, "large")
        simulate(program, "three_tier.yml", many / "0", "--no-timeline")
        for number in range(1, 1000):
            shutil.copytree(many / "0", many / str(number))
        simulate(program, "ten_thousand_workers.yml", large, "--no-timeline")
        show("first paint of 1,000 runs (s)", [first_paint(program, page, many, ".runs a") for _ in repeats])
        show("first paint of 10,000 workers (s)", [first_paint(program, page, large, ".topology g") for _ in repeats])
        show("update (s)", list(update_delays(program, page, Path(tempfile.mkdtemp(dir=name)))))
        show("slowdown (%)", [slowdown(program, page, Path(tempfile.mkdtemp(dir=name)), args.rounds) for _ in repeats])


if __name__ == "__main__":
    main()
