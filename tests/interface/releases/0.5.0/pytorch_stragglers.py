# %% [markdown]
# # A PyTorch model under stragglers
# The module is yours, gradients are PyTorch's; workers, network and time are modelled.

# %%
import torch

import hcddl
import hcddl.torch


@hcddl.torch.model
class Net(torch.nn.Module):
    """two layers with GELU"""

    def __init__(self, hidden=32):
        super().__init__()
        self.layers = torch.nn.Sequential(
            torch.nn.Flatten(), torch.nn.Linear(64, hidden), torch.nn.GELU(), torch.nn.Linear(hidden, 10)
        )

    def forward(self, x):
        return self.layers(x)


SCENARIO = {
    "topology": "flat(4)",
    "model": "net",
    "training": {"rounds": 60, "local": {"steps": 4}, "optimizer": {"lr": 0.2}},
    "devices": {"default": "pi-4b", "slowdown": {"worker4": 5}},
    "evaluation": {"every": 10},
}

# %%
for policy in ["fedavg", "fedasync", "fedbuff(2)"]:
    run = hcddl.simulate(SCENARIO, policy=policy)
    print(f"{policy:12} {run.accuracy:.3f} after {run.summary.virtual_time_s:.3f} virtual s")
