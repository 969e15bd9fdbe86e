"""The virtual time of PyTorch steps."""

import json

import pytest
import torch
from torch import nn
from torch.utils.data import TensorDataset

import hcddl
import hcddl.torch
from hcddl._torch_cost import Counter

pytestmark = pytest.mark.filterwarnings("error:.*is unknown")

X, Y = torch.rand(32, 3, 16, 16), torch.arange(32) % 10
DATA = TensorDataset(X, Y)
NETWORKS = {
    "linear(10)": lambda: [nn.Flatten(), nn.Linear(768, 10)],
    "linear(512) relu linear(10)": lambda: [nn.Flatten(), nn.Linear(768, 512), nn.ReLU(), nn.Linear(512, 10)],
    "conv2d(6,5) relu max_pool(2) conv2d(16,3) tanh linear(10)": lambda: [
        *(nn.Conv2d(3, 6, 5), nn.ReLU(), nn.MaxPool2d(2), nn.Conv2d(6, 16, 3)),
        *(nn.Tanh(), nn.Flatten(), nn.Linear(256, 10)),
    ],
    "conv2d(32,3) batch_norm relu depthwise(3) conv2d(64,3,2) group_norm(2) linear(10)": lambda: [
        *(nn.Conv2d(3, 32, 3), nn.BatchNorm2d(32), nn.ReLU(), nn.Conv2d(32, 32, 3, groups=32)),
        *(nn.Conv2d(32, 64, 3, 2), nn.GroupNorm(2, 64), nn.Flatten(), nn.Linear(1600, 10)),
    ],
}


def seconds(device="pi-4b", **options):
    """Of so many steps that transfers do not matter."""
    training = {"rounds": 1, "local": {"steps": 100_000}}
    scenario = {"topology": "flat(1)", "devices": {"default": device}, "training": training}
    dataset = ((X, Y), (X, Y)) if "model" in options else None
    return hcddl.simulate(
        scenario, policy="fedavg", timing_only=True, dataset=dataset, **options
    ).summary.virtual_time_s


@pytest.mark.parametrize("device", ["pi-4b", "pc"])
@pytest.mark.parametrize("layers", NETWORKS)
def test_a_module_takes_as_long_as_the_same_built_in_layers(layers, device):
    module = nn.Sequential(*NETWORKS[layers]())
    native = seconds(device, model={"name": "layers", "layers": layers.split()})
    as_model = seconds(device, model=hcddl.torch.model(lambda: module, name="timed")) / native
    as_learner = seconds(device, learner=hcddl.torch.learner(module, DATA, test=DATA)) / native
    assert 1 / 1.5 < as_model < 1.5 and 1 / 1.5 < as_learner < 1.5


@pytest.mark.parametrize(
    ("layer", "multiplications"),
    [
        (nn.GRU(128, 128), 6 * 128**2),
        (nn.LSTM(128, 128), 8 * 128**2),
        (nn.LSTM(128, 128, bidirectional=True, bias=False), 16 * 128**2),
        (nn.TransformerEncoderLayer(128, 2, 128, dropout=0.0), 6 * 128**2 + 2 * 96 * 128),
        (nn.TransformerEncoderLayer(128, 2, 128, dropout=0.1), 6 * 128**2 + 2 * 96 * 128),
    ],
)
def test_recurrences_and_attention_are_counted(layer, multiplications):
    with Counter() as counter:
        layer(torch.ones(96, 8, 128, requires_grad=True))[0].sum().backward()
    assert not counter.unknown
    assert counter.flops == pytest.approx(3 * 2 * multiplications * 96 * 8, rel=0.05)


class Recurrent(nn.Module):
    def __init__(self, kind):
        super().__init__()
        self.cell = getattr(nn, kind)(48, 128, batch_first=True)

    def forward(self, x):
        return self.cell(x.view(-1, 16, 48))[0][:, -1, :10]


def test_an_lstm_takes_about_as_long_as_a_gru():
    hcddl.torch.model(Recurrent)
    assert 0.8 < seconds(model="recurrent(LSTM)") / seconds(model="recurrent(GRU)") < 2


@pytest.mark.parametrize("opaque", [lambda x: torch.fft.fft(x).real, lambda x: torch.from_numpy(x.numpy() * 2)])
def test_an_unknown_cost_is_a_warning_until_it_is_measured(opaque, tmp_path, monkeypatch):
    def timed(**options):
        learner = hcddl.torch.learner(nn.Linear(16, 1), X, test=X, loss=lambda m, x: m(opaque(x)).mean(), **options)
        return seconds(learner=learner)

    monkeypatch.chdir(tmp_path)
    with pytest.warns(hcddl.HcddlWarning, match='flops="measure"'):
        timed()
    assert timed(flops="measure") == timed(flops="measure")
    file = tmp_path / "hcddl-costs.json"
    (key,) = json.loads(file.read_text())
    file.write_text(json.dumps({key: 3 * 32 * 1e6}))
    assert timed(flops="measure") == timed(flops=1e6)
    file.write_text(json.dumps({key: "fast"}))
    with pytest.raises(hcddl.HcddlError, match="expected a positive number"):
        timed(flops="measure")
