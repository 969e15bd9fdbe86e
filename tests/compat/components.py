"""A user's policy and server rule, both with state and both weighting by staleness."""

import hcddl
from hcddl import Verdict


@hcddl.policy
class Buffered(hcddl.Policy):
    update = "delta"

    def __init__(self):
        self.commits = 0

    def on(self, event, server):
        if len(server.pending) > self.commits % 2:
            self.commits += 1
            return Verdict(fold=[update.id for update in server.pending])
        return Verdict(reply=server.free())


@hcddl.server_rule
def with_momentum(model, updates, state):
    for name in model:
        steps = [(update.tensors[name] - model[name]) / (1 + update.staleness) for update in updates]
        state[name] = 0.5 * state.get(name, 0) + sum(steps) / len(steps)
    return {name: model[name] + state[name] for name in model}
