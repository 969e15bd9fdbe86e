"""FedAT: *A High-Performance and Communication-Efficient Federated Learning System with Asynchronous Tiers* (SC 2021).

The first round waits for all clients and measures them, unless `groups` lists each tier's clients by their positions from
0, fastest tier first. A client that misses that round joins the slowest tier. Every client of a tier trains in each of its
rounds, and compression is left to the scenario.
"""

from hcddl import ClientJob, Event, Policy, Server, Update, Verdict, Weights, average
from hcddl.algorithms import options


class FedAT(Policy):
    """Tiers of equally fast clients run their own rounds, and slow tiers get the larger weights (FedAT)."""

    def __init__(self, tiers: int = 3, prox: float = 0.1, groups: list[list[int]] | None = None) -> None:
        options.counts(tiers=tiers)
        options.not_negative(prox=prox)
        self.tiers, self.prox, self.groups, self.corrects_steps = tiers, prox, groups or [], prox > 0
        self.tier_of: dict[int, int] = {}
        self.models: dict[int, Weights] = {}
        self.counts: dict[int, int] = {}

    def client(self, job: ClientJob) -> Weights:
        return job.train(prox=self.prox)

    def on(self, event: Event, server: Server) -> Verdict:
        children, pending = server.children, server.pending
        if not self.tier_of and (self.groups or pending and not server.busy()):
            ranked = [update.child for update in sorted(pending, key=lambda update: update.duration)]
            measured = {child: rank * self.tiers // len(ranked) for rank, child in enumerate(ranked)}
            known = {children[at].id: tier for tier, group in enumerate(self.groups) for at in group} or measured
            self.tier_of = {child.id: known.get(child.id, max(known.values())) for child in children}
        running = {self.tier_of.get(child.id) for child in children if child.busy}
        answered = [self.tier_of.get(update.child) for update in pending]
        finished = [tier for tier in answered if tier not in running][:1]
        return Verdict(
            fold=[update.id for update in pending if self.tier_of.get(update.child) in finished],
            reply=[child for child in server.free() if self.tier_of.get(child) not in {*running, *answered}],
        )

    def rule(self, model: Weights, updates: list[Update]) -> Weights:
        tier = self.tier_of[updates[0].child]
        self.models = self.models or dict.fromkeys(sorted(self.tier_of.values()), model)
        self.models[tier] = average((update.model for update in updates), (update.dataset_size for update in updates))
        self.counts[tier] = self.counts.get(tier, 0) + 1
        return average(self.models.values(), (self.counts.get(opposite, 0) for opposite in reversed(self.models)))
