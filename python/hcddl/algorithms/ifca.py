"""IFCA: *An Efficient Framework for Clustered Federated Learning* (NeurIPS 2020).

This is the variant that averages models, without shared layers. The server's own model is that of the largest cluster. Each
client is scored with the model that it picked in its last round.
"""

from typing import Any

from hcddl import ClientJob, Job, Rounds, Update, Weights, average
from hcddl.algorithms import options


class Ifca(Rounds):
    """Keeps k models, and each client trains the one that fits its data best (IFCA)."""

    update = "model"

    def __init__(self, k: int = 3, clients: int | None = None) -> None:
        super().__init__(clients)
        options.counts(k=k)
        self.initial_models, self.largest = k, 0
        self.models: dict[int, Weights] = {}

    def job(self, child: int) -> Job:
        self.models = self.models or dict(enumerate(self.server.initial_models))
        # The largest cluster's model travels as the server's.
        return Job(models=[None if cluster == self.largest else own for cluster, own in self.models.items()])

    def client(self, job: ClientJob) -> tuple[Weights, dict[str, Any]]:
        models = [job.model if model is None else model for model in job.extra["models"]]
        cluster = min(range(len(models)), key=lambda cluster: job.loss(models[cluster]))
        job.personal = models[cluster]
        return job.train(models[cluster]), {"cluster": cluster}

    def rule(self, model: Weights, updates: list[Update]) -> Weights:
        members = {cluster: [u.model for u in updates if u.metrics["cluster"] == cluster] for cluster in self.models}
        self.models[self.largest] = model
        self.models |= {cluster: average(trained) for cluster, trained in members.items() if trained}
        self.largest = max(members, key=lambda cluster: len(members[cluster]))
        return self.models[self.largest]

    def further_models(self) -> dict[str, Weights]:
        return {f"cluster{cluster}": model for cluster, model in self.models.items()}
