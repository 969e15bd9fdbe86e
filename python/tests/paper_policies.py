"""Four algorithms as their papers state them, and a round with a deadline. None names an optimiser."""

from hcddl import Policy, Verdict


def everything(server):
    return [update.id for update in server.pending]


class FedAvg(Policy):
    update = "delta"
    fold = "weighted"
    rounds = True

    def on(self, event, server):
        if server.busy():
            return None
        return Verdict(fold=everything(server)) if server.pending else Verdict(reply=server.free())


class FedAsync(Policy):
    update = "model"

    def weight(self, update, server):
        return 0.6 * (1 + update.staleness) ** -0.5

    def on(self, event, server):
        if server.pending:
            return Verdict(fold={update.id: self.weight(update, server) for update in server.pending})
        return Verdict(reply=server.free())


class FedBuff(Policy):
    update = "delta"

    def on(self, event, server):
        if len(server.pending) >= 3:
            return Verdict(fold={update.id: (1 + update.staleness) ** -0.5 for update in server.pending})
        return Verdict(reply=server.free())


class Ssp(Policy):
    fold = "sum"

    def slowest(self, server):
        return min((child.clock for child in server.children if child.alive), default=0)

    def on(self, event, server):
        if server.pending:
            return Verdict(fold=everything(server))
        limit = self.slowest(server) + 1
        return Verdict(reply=[c.id for c in server.children if c.alive and not c.busy and c.clock <= limit])


class Deadline(Policy):
    update = "delta"

    def on(self, event, server):
        if event.kind == "timer" and server.pending:
            return Verdict(fold=everything(server))
        if event.kind in ("start", "folded", "timer"):
            return Verdict(reply=server.free(), timer=2.0)
        return None
