"""The interpreter does not shut down while a compute thread runs Python code, which would abort PyTorch."""

import subprocess
import sys

SCRIPT = """
import atexit, threading, time

events = []
# Registered before hcddl's own hook, so it runs after that.
atexit.register(lambda: print(events))

import hcddl
import numpy as np

begun = threading.Event()

class Straggling(hcddl.Learner):
    flops, tensors = 1e9, [("w", [1])]

    def first(self, seed):
        return np.zeros(1)

    def gradient(self, shard, batch, params, key):
        if shard == 1:
            begun.set()
            time.sleep(1)
            events.append("finished")
        begun.wait(5)
        return np.ones(1), 1.0, 1

    def evaluate(self, params, shard):
        return 1.0, 0.0, 1

scenario = {"topology": "flat(2)", "training": {"rounds": 1}, "devices": {"slowdown": {"worker2": 100}}}
hcddl.simulate(scenario, learner=Straggling, policy="async", threads=4)
"""


def test_a_stragglers_job_ends_before_the_interpreter():
    done = subprocess.run([sys.executable, "-c", SCRIPT], capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout) == (0, "['finished']\n"), done.stderr
