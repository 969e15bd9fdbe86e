"""The model of fedavg_numpy.py in PyTorch, for fedavg_pfl.py and fedavg_appfl.py."""

import torch
from fedavg_numpy import TRAIN, data
from torch.nn.functional import linear


class Mlp(torch.nn.Module):
    def __init__(self, arrays):
        super().__init__()
        self.w1, self.b1, self.w2, self.b2 = (torch.nn.Parameter(torch.tensor(p.T.copy())) for p in arrays)

    def forward(self, x):
        return linear(linear(x, self.w1, self.b1).relu(), self.w2, self.b2)

    def accuracy(self):
        """On the test images."""
        images, labels = (torch.from_numpy(part[TRAIN:]) for part in data())
        return (self(images).argmax(dim=1) == labels).float().mean().item()
