"""DP-SGD refuses PyTorch modules that it cannot protect."""

import pytest
from torch import nn

import hcddl
import hcddl.torch


def simulate(name, norm):
    def make():
        return nn.Sequential(nn.Conv2d(1, 2, 3), nn.Sequential(norm()), nn.Flatten(), nn.Linear(72, 10))

    hcddl.torch.model(make, name=name, flops=1000)
    training = {"rounds": 1, "batch_size": 4, "local": {"steps": 1}, "privacy": {"noise_multiplier": 1}}
    tiers = {"global": {"policy": "fedavg"}}
    return hcddl.simulate({"topology": "flat(2)", "model": name, "training": training, "tiers": tiers}, threads=1)


@pytest.mark.parametrize(
    ("name", "norm"),
    [
        ("dp_batch_norm", lambda: nn.BatchNorm2d(2)),
        ("dp_untracked_batch_norm", lambda: nn.BatchNorm2d(2, track_running_stats=False)),
        ("dp_tracked_instance_norm", lambda: nn.InstanceNorm2d(2, track_running_stats=True)),
    ],
)
def test_batch_statistics_are_refused(name, norm):
    with pytest.raises(hcddl.HcddlError, match="per-sample privacy"):
        simulate(name, norm)


def test_group_norm_trains():
    assert simulate("dp_group_norm", lambda: nn.GroupNorm(1, 2)).summary.metrics["epsilon"] > 0
