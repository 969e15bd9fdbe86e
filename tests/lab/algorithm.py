"""FedAC trains a PyTorch network with batch norm on the lab's hosts. `torch.sh` runs it."""

import sys

import torch
from torch import nn

import hcddl
import hcddl.torch

x = torch.randn(240, 4, generator=torch.Generator().manual_seed(0))
data = torch.utils.data.TensorDataset(5 + x, (x[:, 0] > x[:, 1]).long())
learner = hcddl.torch.learner(lambda: nn.Sequential(nn.BatchNorm1d(4), nn.Linear(4, 2)), data, test=data)
scenario = {"topology": "flat(2)", "training": {"rounds": 40}}
run = hcddl.deploy(
    scenario, policy="fedac(2)", learner=learner, inventory=sys.argv[1], python=sys.argv[2], out="run", check=True
)
assert run.accuracy > 0.9 and abs(run.weights["0.running_mean"] - 5).max() < 0.4
# Each update has a head, the model, a description of 20 bytes, and a control variate of 18 values.
update = 96 + (32 + 4 * sum(tensor.size for tensor in run.weights.values())) + (32 + 20) + (32 + 4 * 18)
assert run.summary.bytes_up == run.summary.client_fits * update, run.summary
assert hcddl.replay(run)
