"""The networks of HiPS and FedML in PyTorch, without dropout, and their weights from a run."""

import re
from collections.abc import Callable
from itertools import pairwise
from pathlib import Path

import torchvision  # type: ignore[import-untyped]
from safetensors.torch import load_file
from torch import nn


def mobilenet(first_stride: int, has_bias: bool) -> nn.Module:
    widths = [32, 64, 128, 128, 256, 256, *[512] * 6, 1024, 1024]
    convolutions = [nn.Conv2d(3, 32, 3, first_stride, 1, bias=False)]
    for before, after in pairwise(widths):
        depthwise = nn.Conv2d(before, before, 3, 2 if 32 < before < after else 1, 1, groups=before, bias=False)
        convolutions += [depthwise, nn.Conv2d(before, after, 1, bias=has_bias)]
    blocks = (nn.Sequential(conv, nn.BatchNorm2d(conv.out_channels), nn.ReLU()) for conv in convolutions)
    return nn.Sequential(*blocks, nn.AdaptiveAvgPool2d(1), nn.Flatten(), nn.Linear(1024, 10))


def cnn() -> nn.Module:
    features = [nn.Conv2d(1, 32, 3), nn.ReLU(), nn.Conv2d(32, 64, 3), nn.ReLU(), nn.MaxPool2d(2)]
    return nn.Sequential(*features, nn.Flatten(), nn.Linear(9216, 128), nn.ReLU(), nn.Linear(128, 62))


NETWORKS: dict[str, Callable[[], nn.Module]] = {
    "alexnet": lambda: torchvision.models.alexnet(num_classes=10, dropout=0),
    "resnet18-v1": lambda: torchvision.models.resnet18(num_classes=10, norm_layer=nn.Identity),
    "mobilenet-v1": lambda: mobilenet(2, False),
    "resnet18_gn": torchvision.models.resnet18,
    "mobilenet": lambda: mobilenet(1, True),
    "cnn": cnn,
    "lr": lambda: nn.Sequential(nn.Flatten(), nn.Linear(784, 10), nn.Sigmoid()),
}


def from_run(name: str, run: Path) -> nn.Module:
    """A run numbers the layers of each kind in the order in which PyTorch visits them."""
    network, stored = NETWORKS[name](), load_file(run / "model.safetensors")
    layers = sorted(
        {key.rpartition(".")[0] for key in stored}, key=lambda key: re.sub(r"\d+", lambda n: n[0].zfill(3), key)
    )
    for word, kind in [("conv", nn.Conv2d), ("batch_norm", nn.BatchNorm2d), ("linear", nn.Linear)]:
        modules = [module for module in network.modules() if isinstance(module, kind)]
        for module, layer in zip(modules, [layer for layer in layers if word in layer], strict=True):
            for part, own in module.state_dict().items():
                if own.is_floating_point():
                    value = stored.pop(f"{layer}.{part}")
                    own.copy_(value.T if value.dim() == 2 else value)
    if stored:
        raise ValueError(f"{name} has no place for {sorted(stored)}")
    return network
