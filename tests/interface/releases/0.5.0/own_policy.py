# %% [markdown]
# # A policy of your own
# Asynchronous while the model is young, when any gradient helps; later a barrier removes the noise of stale ones.

# %%
import tempfile
from pathlib import Path

import hcddl


@hcddl.policy
class Hybrid(hcddl.Policy):
    """asynchronous before version `until`, synchronous from it on"""

    def __init__(self, until=100):
        self.until = until

    def on(self, event, server):
        if server.version < self.until:
            if event.kind == "update":
                return hcddl.Verdict(fold=[event.update])
            if event.kind == "folded":
                return hcddl.Verdict(reply=server.contributors)
            if event.kind == "joined":
                return hcddl.Verdict(reply=[event.child])
            return hcddl.Verdict(reply=server.free()) if event.kind == "start" else None
        if server.busy():
            return None
        waiting = [update.id for update in server.pending]
        return hcddl.Verdict(fold=waiting) if waiting else hcddl.Verdict(reply=server.free())


# %% [markdown]
# Does it keep the laws of all policies, whatever the order of events? This searches for one that breaks them.

# %%
hcddl.laws.check("hybrid(10)", schedules=50)

# %% [markdown]
# Is it any better? One run says little: a study takes many seeds, and its intervals say what they carry.

# %%
SCENARIO = """
topology: flat(4)
model: softmax
training: {rounds: 200}
tiers: {global: {optimizer: sgd(0.1)}}
devices: {default: pi-4b, slowdown: {worker4: 4}}
evaluation: {every: 10}
"""
STUDY = """
study: hybrid
question: Is it worth changing one's mind?
scenario: scenario.yml
axes: {policy: {sync: {tiers.global.policy: sync}, async: {tiers.global.policy: async}, hybrid: {tiers.global.policy: hybrid(100)}}}
seeds: {data: 3, init: 1, interleaving: 1}
target_accuracy: 0.8
"""
with tempfile.TemporaryDirectory() as folder:
    Path(folder, "scenario.yml").write_text(SCENARIO)
    Path(folder, "study.yml").write_text(STUDY)
    study = hcddl.study(Path(folder, "study.yml"))
for row in study.time_to_accuracy().to_pylist():
    print(f"{row['setting']:20} {row['median_s']:.3f} s [{row['median_low_s']:.3f}, {row['median_high_s']:.3f}]")
