#!/usr/bin/env python3
"""Predicts deployed runs that were never seen, and measures them.

Seven hosts of tests/lab/lab.sh (namespaces of this machine; needs root, openssh-server, iproute2, nftables and rustc). `hcddl profile`
looks at one scenario; then each of the others is simulated with that profile and deployed. Prints a table (docs/fidelity.md).
The accuracy whose time is compared comes from the simulations alone: nine tenths of what all of them reach in two thirds of the time,
and .8 at most. Batches are large and that bound low, so that accuracy still rises there: where it has levelled off, chance decides when it is reached.

    bench/fidelity/blind.py [--hcddl FILE] [--rate MBIT] [--delay MS] [--loss PERCENT] [--runs 5] [--seconds 12] [--only REGEX]
    --draw N           which numbers of workers and sizes of models; once the errors of a draw have led to a change, take another
    --large-seconds N  how long the three scenarios with a large model run, which commit seldom and in bursts
    --rate 8/20        Mb/s from a host and to it; --delay 20~5: between 20 and 25 ms each way
    --labs N           so many labs side by side; the processors should stay below 60 % busy, which is printed
    --out DIR          keeps the runs there, and deploys nothing again that is there
    LAB_CONGESTION=bbr in the environment: hosts whose TCP is BBR
    --deploy-only      predicts nothing yet, which would keep the processors busy
    --contention NAME  predicts with this network.contention in the place of the profile's
"""

import argparse
import csv
import itertools
import math
import os
import pathlib
import queue
import random
import re
import statistics
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor

HERE = pathlib.Path(__file__).resolve().parent
LAB = HERE.parents[1] / "tests/lab/lab.sh"
HOSTS = 7
SEEDS = range(1, 51)
PACED = "devices: {default: instant, workers: {name: fixed, step_time: 20ms}}"
PACED_PEERS = "devices: {default: {name: fixed, step_time: 20ms}}"

# A perceptron over the digits has so many bytes for each hidden unit.
UNIT = 300
# Small, medium and large models: from and to, in tens of kB.
SIZES = [(8, 16), (25, 50), (80, 130)]
SEEN = ("flat(6)", "tiers: {global: {policy: async}}", "400 kB")
# A server that makes a step for each update needs a smaller one than the usual .1, with which accuracy jumps up and down.
SMALL_STEP = "optimizer: sgd(0.03)"


def others(draw):
    """Twenty scenarios of the same kinds for each draw: topology, who does what, size of the model."""
    draws = random.Random(draw)
    small, medium, large = (f"{10 * draws.randint(least, most)} kB" for least, most in SIZES)
    tree = "{name: tree, fanout: [2, 2]}"

    def flat(least, most, tier, size):
        return f"flat({draws.randint(least, most)})", f"tiers: {{global: {{policy: {tier}}}}}", size

    return [
        flat(1, 1, f"async, {SMALL_STEP}", medium),
        flat(2, 2, f"async, {SMALL_STEP}", medium),
        flat(2, 4, f"async, {SMALL_STEP}", small),
        flat(5, 6, f"async, {SMALL_STEP}", small),
        flat(3, 5, f"async, {SMALL_STEP}", medium),
        flat(3, 6, f"async, {SMALL_STEP}", large),
        flat(3, 6, f"async, {SMALL_STEP}, compression: {{up: fp16, down: fp16}}", medium),
        flat(4, 6, f"ssp({draws.randint(1, 3)}), {SMALL_STEP}", medium),
        flat(4, 6, f"fedbuff({draws.randint(2, 3)})", medium),
        flat(2, 6, "sync", small),
        flat(2, 6, "sync", medium),
        flat(2, 4, "sync", large),
        flat(3, 6, "sync, compression: {up: top_k(0.1)}", large),
        flat(5, 6, f"k_sync({draws.randint(3, 4)})", medium),
        (tree, "tiers: {global: {policy: sync}, local: {policy: sync}}", medium),
        (tree, "tiers: {global: {policy: sync}, local: {policy: async}}", medium),
        (tree, "tiers: {global: {policy: fedasync}, local: {policy: sync}}", medium),
        (tree, "tiers: {global: {policy: fedasync}, local: {policy: async}}", medium),
        (f"ring({draws.randint(4, 6)})", "peers: {algorithm: ring_all_reduce}", medium),
        (f"ring({draws.randint(4, 6)})", "peers: {algorithm: d_psgd}", small),
    ]


def duration(args, size):
    """Seconds of a run with a model of this size."""
    is_large = int(size.split()[0]) >= 10 * SIZES[-1][0]
    return args.large_seconds if is_large and args.large_seconds else args.seconds


def scenario(topology, who, size, seconds, devices):
    """A scenario; `devices` has its sections `devices` and `network`."""
    return f"""name: blind
topology: {topology}
data: {{name: digits, limit_test: 360}}
model: {{name: mlp, hidden: [{int(size.split()[0]) * 1000 // UNIT}]}}
{who}
training: {{max_time: {seconds}s, batch: 128, local: {{steps: 1}}}}
evaluation: {{every: 1{", per_node: true" if "peers" in who else ""}}}
deploy: {{paced: true, checkpoint_every: 0}}
{devices}
"""


def figures(run):
    """Milliseconds per commit of the root (or the first peer) after the first fifth, and the 99th percentile of staleness."""
    with open(run / "commits.csv", newline="") as file:
        rows = [row for row in csv.DictReader(file) if row["node"] in ("global", "peer1")]
    rows = rows[len(rows) // 5 :]
    times = [float(row["virtual_time_s"]) for row in rows]
    stale = sorted(float(value) for row in rows for value in re.findall(r"[\d.]+", row["staleness"]))
    return 1e3 * (times[-1] - times[0]) / (len(times) - 1), stale[int(0.99 * (len(stale) - 1))] if stale else 0.0


def accuracies(run):
    """Seconds and test accuracy of each evaluation. Deployed peers evaluate their own models, so of simulated ones the best counts."""
    with open(run / "metrics.csv", newline="") as file:
        rows = list(csv.DictReader(file))
    columns = [name for name in rows[0] if name.startswith("accuracy[peer")] or ["accuracy"]
    return [(float(row["virtual_time_s"]), max(float(row[name] or 0) for name in columns)) for row in rows]


def time_to(target, run):
    """Seconds from the root's beginning."""
    return next((time for time, accuracy in accuracies(run) if accuracy >= target), math.inf)


def ticks():
    """Idle and all time of this machine's processors so far."""
    times = [int(word) for word in pathlib.Path("/proc/stat").read_text().split()[1:9]]
    return times[3] + times[4], sum(times)


class Lab:
    """The hosts, and the program where their controller is."""

    def __init__(self, hcddl, folder, number):
        self.hcddl, self.folder, self.home = hcddl, folder, folder / f"lab{number}"
        self.env = {**os.environ, "LAB_PREFIX": f"blind{os.getpid()}x{number}", "LAB_NET": f"10.79.{number}", "LAB_DIR": str(self.home)}
        self.inventory = self.home / "inventory.ini"

    def up(self, args):
        self.do("up", HOSTS)
        # The program gets there before the cables become slow.
        (self.folder / "first.yml").write_text(scenario("flat(6)", SEEN[1], "120 kB", 1, PACED))
        self.run("deploy", "first.yml", "-i", self.inventory, "--out", tempfile.mkdtemp(dir=self.folder))
        self.do("delay", "all", args.delay, args.rate, args.loss)

    def do(self, *words):
        subprocess.run([LAB, *map(str, words)], env=self.env, check=True, cwd=self.folder)

    def run(self, *words):
        env = {**self.env, "HOME": str(self.home)}
        done = subprocess.run([LAB, "ctl", self.hcddl, *map(str, words)], env=env, cwd=self.folder, capture_output=True, text=True)
        if done.returncode:
            raise SystemExit(f"hcddl {' '.join(map(str, words))}: {done.stdout}{done.stderr}")
        return done.stdout


def deploy(args, folder, cases):
    """Makes the profile and the deployed runs that the folder lacks."""
    todo, busy = queue.SimpleQueue(), []
    for again, (name, (topology, who, size)) in itertools.product(range(args.runs), cases.items()):
        file, text = folder / f"{name}.yml", scenario(topology, who, size, duration(args, size), PACED_PEERS if "peers" in who else PACED)
        if file.exists() and file.read_text() != text:
            raise SystemExit(f"{file} is another scenario; give the --draw, --seconds and --large-seconds of that folder, or a new --out")
        file.write_text(text)
        if not (folder / f"{name}-{again}/commits.csv").exists():
            todo.put((f"{name}.yml", "--out", f"{name}-{again}"))
    if todo.empty() and (folder / "profile").exists():
        return

    def work(lab):
        for words in iter(todo.get, None):
            before = ticks()
            lab.run("deploy", *words, "-i", lab.inventory)
            idle, total = (now - then for now, then in zip(ticks(), before))
            busy.append(1 - idle / total)

    labs = [Lab(args.hcddl.resolve(), folder, number) for number in range(args.labs)]
    try:
        for lab in labs:
            lab.up(args)
            todo.put(None)
        if not (folder / "profile").exists():
            (folder / "seen.yml").write_text(scenario(*SEEN, 1000, PACED))
            labs[0].run("profile", "seen.yml", "-i", labs[0].inventory, "--out", "profile")
        with ThreadPoolExecutor(len(labs)) as pool:
            list(pool.map(work, labs))
    finally:
        for lab in labs:
            lab.do("down")
    if busy:
        print(f"the processors were {statistics.mean(busy):.0%} busy during a run, at most {max(busy):.0%}")


def compare(args, folder, name, case, profile):
    """Prints a row. Deployed and predicted means of time per commit, time to accuracy and staleness."""
    file, seconds = folder / f"{name}-sim.yml", duration(args, case[2])
    file.write_text(scenario(*case, seconds, profile))
    with tempfile.TemporaryDirectory(dir=folder) as out:
        simulated = [pathlib.Path(out) / str(seed) for seed in SEEDS]
        for run in simulated:
            # Data and first weights stay those of the deployed runs.
            seed = f"seeds.interleaving={run.name}"
            subprocess.run([args.hcddl, "sim", file, "--set", seed, "--out", run, "-q"], check=True, stdout=subprocess.DEVNULL)
        reached = min(max(a for time, a in accuracies(run) if time <= seconds * 2 / 3) for run in simulated)
        target = min(0.9 * reached, 0.8)
        deployed = [folder / f"{name}-{again}" for again in range(args.runs)]
        real, model = (list(zip(*((*figures(run), time_to(target, run)) for run in runs))) for runs in (deployed, simulated))
    commit, stale, reach = ((statistics.mean(a), statistics.mean(b)) for a, b in zip(real, model))
    print(
        f"| {' | '.join(case)} | {commit[0]:.0f} ({min(real[0]):.0f}-{max(real[0]):.0f}) | {error(*commit):+.0%} | {target:.2f} "
        f"| {reach[0]:.1f} ({min(real[2]):.1f}-{max(real[2]):.1f}) | {error(*reach):+.0%} "
        f"| {stale[0]:.1f} / {stale[1]:.1f} |",
        flush=True,
    )
    doubts = [statistics.stdev(real[i]) / math.sqrt(args.runs) / statistics.mean(real[i]) if args.runs > 1 and math.inf not in real[i] else math.nan for i in (0, 2)]
    return commit, reach, stale, doubts


def error(real, predicted):
    return predicted / real - 1 if real else math.inf if predicted else 0.0


def by_chance(doubts):
    """Where the median and the largest of errors with these deviations lie in nine of ten cases."""
    draws = random.Random(1)
    trials = [[abs(draws.gauss(0, doubt)) for doubt in doubts] for _ in range(2000)]
    twentieths = (statistics.quantiles(map(summary, trials), n=20) for summary in (statistics.median, max))
    return (f"{cuts[0]:.1%} to {cuts[-1]:.1%}" for cuts in twentieths)


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--hcddl", type=pathlib.Path, default=HERE.parents[1] / "target/release/hcddl")
    for name, default in [("rate", "30"), ("delay", "5"), ("loss", "0")]:
        parser.add_argument(f"--{name}", default=default)
    for name, default in [("draw", 1), ("runs", 5), ("seconds", 12), ("large-seconds", 0), ("labs", 1)]:
        parser.add_argument(f"--{name}", type=int, default=default)
    parser.add_argument("--only", default="")
    parser.add_argument("--out", type=pathlib.Path)
    parser.add_argument("--contention")
    parser.add_argument("--deploy-only", action="store_true")
    args = parser.parse_args()
    folder = (args.out or pathlib.Path(tempfile.mkdtemp(prefix="hcddl-blind-"))).resolve()
    folder.mkdir(parents=True, exist_ok=True)
    cases = {f"run{number}": case for number, case in enumerate(others(args.draw)) if re.search(args.only, " ".join(case))}
    deploy(args, folder, cases)
    if args.deploy_only:
        return
    profile = (folder / "profile/profile.yml").read_text()
    if args.contention:
        profile = re.sub(r"contention:.*(\n    .*)*", f"contention: {args.contention}", profile)
    print(profile, (folder / "profile/certificate.txt").read_text(), sep="\n")
    print("| topology | who does what | model | deployed, ms a commit | error | accuracy | reached after s | error | staleness p99 |")
    print("|---|---|---|---|---|---|---|---|---|")
    rows = [compare(args, folder, name, case, profile) for name, case in cases.items()]
    *columns, doubts = zip(*rows)
    for what, pairs in zip(("time per commit", "time to accuracy", "staleness"), columns):
        # Synchronous runs have no staleness to predict.
        pairs = [pair for pair in pairs if any(pair)]
        if len(pairs) > 1:
            sizes = [abs(error(*pair)) for pair in pairs]
            orders = [(a[0] - b[0]) * (a[1] - b[1]) for a, b in itertools.combinations(pairs, 2)]
            tau = statistics.mean((order > 0) - (order < 0) for order in orders)
            print(f"{what}: median error {statistics.median(sizes):.1%}, worst {max(sizes):.1%} of {len(sizes)}; Kendall's tau {tau:.2f}")
    for what, of in zip(("time per commit", "time to accuracy"), zip(*doubts)):
        of = [doubt for doubt in of if not math.isnan(doubt)]
        if of:
            print(f"{what}: the deployed means have a standard error of {statistics.median(of):.1%} in the median, {max(of):.1%} at most")
            medians, worsts = by_chance(of)
            print(f"{what}: so a model without error would show a median error of {medians}, and a worst one of {worsts}")


main()
