#!/usr/bin/python3
"""`rival.py MODEL MODE WORKERS BYTES STEP_MS SECONDS MBIT DELAY_MS`: the loop of closed.rs in SimGrid (Debian: python3-simgrid).

Prints the moment in seconds and the staleness of each commit. MODEL is `simgrid`, its default model of TCP (LV08: P. Velho, A. Legrand,
Accuracy study and improvement of network simulation in the SimGrid framework, 2009), or `simgrid_fluid`, plain max-min sharing of
the payload's rate, which is what `fair_share` should compute. Neither knows lost packets.
"""

import sys
import tempfile

from simgrid import Actor, Barrier, Engine, Host, Mailbox, this_actor

MODELS = {
    "simgrid": [],
    "simgrid_fluid": ["network/model:CM02", "network/crosstraffic:0", "network/TCP-gamma:0", "network/bandwidth-factor:0.956"],
}


def main(model, mode, *numbers):
    workers, size, step_ms, seconds, mbit, delay_ms = map(float, numbers)
    engine = Engine([sys.argv[0], "--log=root.thres:error", *(f"--cfg={option}" for option in MODELS[model])])
    with tempfile.NamedTemporaryFile("w", suffix=".xml") as platform:
        # A duplex cable from each host to a switch, with half of the latency that `run` gives hcddl.
        platform.write(f"""<?xml version="1.0"?><!DOCTYPE platform SYSTEM "https://simgrid.org/simgrid.dtd"><platform version="4.1">
<cluster id="lab" prefix="h" suffix="" radical="0-{workers:.0f}" speed="1Gf" bw="{mbit}Mbps"
 lat="{delay_ms + (0.15 if delay_ms else 0.075)}ms" sharing_policy="SPLITDUPLEX"/></platform>""")
        platform.flush()
        engine.load_platform(platform.name)
    commits, barrier = [], Barrier(int(workers))

    def serve(worker, down, up):
        while True:
            seen = len(commits)
            down.put("model", int(size))
            up.get()
            if mode == "sync":
                barrier.wait()
            if mode == "async" or worker == 1:
                commits.append((Engine.clock, len(commits) - seen if mode == "async" else 0))

    def work(down, up):
        while True:
            down.get()
            this_actor.sleep_for(step_ms / 1e3)
            up.put("update", int(size))

    for worker in range(1, int(workers) + 1):
        boxes = [Mailbox.by_name(f"{way}{worker}") for way in ("down", "up")]
        Actor.create("server", Host.by_name("h0"), serve, worker, *boxes).daemonize()
        Actor.create("worker", Host.by_name(f"h{worker}"), work, *boxes).daemonize()
    Actor.create("clock", Host.by_name("h0"), lambda: this_actor.sleep_for(seconds))
    engine.run()
    for commit in commits:
        print(*commit)


main(*sys.argv[1:])
