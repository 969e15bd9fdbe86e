"""FedProto (Tan et al., AAAI 2022): each client keeps its whole model, and shares only its classes' mean features."""

import torch
import torch.nn.functional as F
from sklearn.datasets import load_digits  # type: ignore[import-untyped]

import hcddl.torch

digits = [(torch.tensor(x / 16).float(), y) for x, y in zip(*load_digits(return_X_y=True), strict=True)]


def fit(model: torch.nn.Sequential, loader: torch.utils.data.DataLoader[torch.Tensor]) -> None:
    shared, optimizer = hcddl.torch.client().payloads, torch.optim.SGD(model.parameters(), 0.1, momentum=0.5)
    # The ratio of two averages weights each client's prototype by its samples of that class.
    prototypes, is_known = shared["sums"] / shared["counts"].clamp(min=1e-9), shared["counts"] > 0
    shared.update(sums=torch.zeros(10, 32), counts=torch.zeros(10, 1))
    for inputs, labels in loader:
        features = model[:2](inputs)
        distance = ((features - prototypes[labels]) * is_known[labels]).square().mean()
        optimizer.zero_grad()
        torch.autograd.backward(F.cross_entropy(model[2](features), labels) + distance)
        optimizer.step()
        shared["sums"].index_add_(0, labels, features.detach())
        shared["counts"].index_add_(0, labels, torch.ones(len(labels), 1))
    shared.update({name: value / shared["counts"].sum() for name, value in shared.items()})


torch.manual_seed(0)
net = torch.nn.Sequential(torch.nn.Linear(64, 32), torch.nn.ReLU(), torch.nn.Linear(32, 10))
learner = hcddl.torch.learner(
    net, digits, fit=fit, payloads={"sums": torch.zeros(10, 32), "counts": torch.zeros(10, 1)}
)
scenario = "{topology: flat(5), partition: {name: dirichlet, alpha: 0.3, test_share: 0.2}, training: {rounds: 20}}"
summary = hcddl.simulate(scenario, learner=learner, policy={"name": "fedper", "personal_layers": ["0", "2"]}).summary
print(
    f"clients' accuracy {summary.metrics['client_accuracy_mean']:.3f}, {summary.bytes_up // summary.client_fits} bytes"
)
