"""FedCompass: *Efficient Cross-Silo Federated Learning on Heterogeneous Client Devices Using a Computing Power-Aware
Scheduler* (ICLR 2024).

A client's speed is that of its last job, which is APPFL's `speed_momentum=1`. If a client is late twice before a
commit, both updates count, where APPFL keeps the second. A step that fits up to a thousandth of its length is assigned.
An overdue group commits the late updates even if no member arrived, so that clients that are always late count.
"""

from hcddl import Event, Policy, Server, Verdict
from hcddl.algorithms import options


class FedCompass(Policy):
    """Assigns each client as many steps as let it arrive together with others (FedCompass)."""

    update, fold = "delta", "sum"

    def __init__(self, least: int = 2, most: int = 10, slack: float = 1.2, alpha: float = 0.9, a: float = 0.5) -> None:
        options.counts(least=least, most=most)
        options.not_negative(alpha=alpha, a=a, **{"most - least": most - least, "slack - 1": slack - 1})
        self.least, self.slack, self.alpha, self.a = least, slack, alpha, a
        self.most = self.assigned_steps_max = most
        self.pace: dict[int, float] = {}
        # A local server reports the steps of all its workers, so the pace rests on those that were assigned.
        self.steps: dict[int, int] = {}
        # Each group's expected time, its latest time, and its members with the updates that they have sent.
        self.groups: list[tuple[float, float, dict[int, int | None]]] = []

    def assign(self, child: int, now: float) -> int:
        # The margin keeps rounding from costing a step.
        pace, begin = self.pace[child], now - self.pace[child] / 1000
        offers = [(int((due - begin) // pace), index) for index, (due, _, _) in enumerate(self.groups)]
        steps, index = max((offer for offer in offers if self.least <= offer[0] <= self.most), default=(0, -1))
        if not steps:
            ends = (latest + self.most * min(self.pace[one] for one in members) for _, latest, members in self.groups)
            fitting = (count for end in ends if (count := int((end - begin) // pace)) <= self.most)
            steps = max(max(fitting, default=self.most), self.least)
            self.groups.append((now + steps * pace, now + self.slack * steps * pace, {}))
        self.groups[index][2][child] = None
        return steps

    def on(self, event: Event, server: Server) -> Verdict:
        weights = {u.id: self.alpha * (1 + u.staleness) ** -self.a / len(server.children) for u in server.pending}
        if event.kind == "update":
            new = server.pending[-1]
            is_first = new.child not in self.pace
            self.pace[new.child] = max(new.duration / self.steps.get(new.child, self.most), 1e-9)
            if is_first:
                return Verdict(fold={new.id: weights[new.id]})
            for members in (members for *_, members in self.groups if new.child in members):
                members[new.child] = new.id
        busy = {child.id for child in server.children if child.busy}
        for group in [group for group in self.groups if server.now > group[1] - 1e-9 or busy.isdisjoint(group[2])]:
            self.groups.remove(group)
            held = {update for *_, members in self.groups for update in members.values()}
            if fold := {update: weight for update, weight in weights.items() if update not in held}:
                return Verdict(fold=fold)
        idle = sorted((self.pace.get(c, 0), c) for c in server.free() if all(c not in g[2] for g in self.groups))
        reply = {child: self.assign(child, server.now) if pace else self.most for pace, child in idle}
        self.steps |= reply
        return Verdict(reply=reply, timer=min((latest - server.now for _, latest, _ in self.groups), default=False))
