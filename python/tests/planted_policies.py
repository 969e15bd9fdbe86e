"""Twenty policies with one bug each.

Their kinds are those reported for TensorFlow's parameter servers and ps-lite (hangs after a crash, a restart or a
late start), DISCO (a client left out, one buffer slot a client), FedScale (waiting for clients that never come, a wrong
divisor), FedLab (staleness from the wrong clock) and Plato (bounded staleness). The rest are common slips in Python.
"""

import json
import random

from paper_policies import Deadline, FedAsync, FedAvg, FedBuff, Ssp, everything

from hcddl import Verdict

BUGS = []


def bug(policy):
    BUGS.append(policy)
    return policy


@bug
class AssumesArrivalOrder(FedAvg):
    def on(self, event, server):
        senders = [update.child for update in server.pending]
        assert senders == sorted(senders), "out of order"
        return super().on(event, server)


@bug
class IgnoresALoss(FedAvg):
    def on(self, event, server):
        return None if event.kind == "lost" else super().on(event, server)


@bug
class WaitsForTheDead(FedAvg):
    def on(self, event, server):
        return None if 0 < len(server.pending) < len(server.children) else super().on(event, server)


@bug
class CountsALostClientTwice(FedAvg):
    def on(self, event, server):
        if event.kind in ("start", "folded"):
            self.missing = len(server.free())
            return Verdict(reply=server.free())
        self.missing -= event.kind in ("update", "lost")
        return Verdict(fold=everything(server)) if self.missing == 0 else None


@bug
class IgnoresAReturn(FedAsync):
    def on(self, event, server):
        if event.kind == "folded":
            return Verdict(reply=server.contributors)
        return super().on(event, server) if event.kind in ("start", "update") else None


@bug
class KnowsOnlyTheFirstClients(FedAsync):
    def on(self, event, server):
        if event.kind == "start":
            self.counts = dict.fromkeys(server.free(), 0)
        for update in server.pending:
            self.counts[update.child] += 1
        return super().on(event, server)


@bug
class DropsWithoutAReply(FedAsync):
    def on(self, event, server):
        if event.kind == "update" and server.staleness(event.update) > 5:
            return Verdict(drop={event.update: "stale"})
        return Verdict(reply=server.contributors) if event.kind == "folded" else super().on(event, server)


@bug
class OneSlotForEachClient(FedBuff):
    def __init__(self):
        self.slots = {}

    def on(self, event, server):
        if event.kind == "update":
            self.slots[server.pending[-1].child] = event.update
        if len(self.slots) < 2:
            return Verdict(reply=server.free())
        chosen, self.slots = self.slots, {}
        return Verdict(fold=chosen.values())


@bug
class RepliesTwice(FedBuff):
    def on(self, event, server):
        return Verdict(reply=server.contributors) if event.kind == "folded" else super().on(event, server)


@bug
class BoundsStalenessByTheDead(Ssp):
    def slowest(self, server):
        return min(child.clock for child in server.children)


@bug
class ReleasesOnlyTheSender(Ssp):
    def on(self, event, server):
        if event.kind != "folded":
            return super().on(event, server)
        limit = self.slowest(server) + 1
        return Verdict(reply=[c.id for c in server.children if c.id in server.contributors and c.clock <= limit])


@bug
class ForgetsTheTimerOfAnEmptyRound(Deadline):
    def on(self, event, server):
        return None if event.kind == "timer" and not server.pending else super().on(event, server)


@bug
class StartsOnlyAtVersionZero(FedAsync):
    def on(self, event, server):
        return None if event.kind == "start" and server.version else super().on(event, server)


@bug
class StalenessFromTheWrongClock(FedAsync):
    def weight(self, update, server):
        [sender] = [child for child in server.children if child.id == update.child]
        return 0.6 / (1 + sender.clock - update.base)


@bug
class WeightFallsBelowZero(FedAsync):
    def weight(self, update, server):
        return 0.6 - 0.05 * update.staleness


@bug
class CheckpointTurnsKeysIntoText(FedAsync):
    def __init__(self):
        self.seen = {}

    def weight(self, update, server):
        self.seen[update.child] = self.seen.get(update.child, 0) + 1
        return 0.6 / self.seen[update.child]

    def save(self):
        return json.dumps(self.seen)

    def load(self, state):
        self.seen = json.loads(state)


@bug
class DrawsFromTheGlobalGenerator(FedAsync):
    def weight(self, update, server):
        return random.uniform(0.4, 0.6)


@bug
class IndexesByNodeId(FedAsync):
    def weight(self, update, server):
        return 0.6 if server.children[update.child - 1].alive else 0.3


@bug
class SharesItsBufferBetweenServers(FedBuff):
    buffer = []  # noqa: RUF012

    def on(self, event, server):
        if event.kind in ("start", "folded"):
            self.buffer.clear()
        if event.kind == "update":
            self.buffer.append(event.update)
        return Verdict(fold=self.buffer) if len(self.buffer) >= 3 else Verdict(reply=server.free())


@bug
class DividesByTheBufferTwice(FedBuff):
    def on(self, event, server):
        if len(server.pending) >= 3:
            return Verdict(fold=dict.fromkeys(everything(server), 1 / 3))
        return super().on(event, server)
