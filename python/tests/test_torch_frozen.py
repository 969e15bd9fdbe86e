"""`training.freeze` against plain PyTorch with `requires_grad=False`."""

import numpy as np
import pytest

torch = pytest.importorskip("torch", reason="PyTorch is not installed")

import hcddl
import hcddl.torch

X = np.random.default_rng(0).normal(size=(24, 6)).astype(np.float32)
Y = np.arange(24) % 3
LAYERS = {"0": "linear1", "1": "batch_norm1", "3": "linear2"}
BUILT_IN = {"name": "layers", "layers": ["linear(8)", "batch_norm", "tanh", "linear(classes)"]}
SGD = {"lr": 0.1, "momentum": 0.9, "weight_decay": 0.1}


@hcddl.torch.model
def normalised():
    return torch.nn.Sequential(torch.nn.Linear(6, 8), torch.nn.BatchNorm1d(8), torch.nn.Tanh(), torch.nn.Linear(8, 3))


def simulate(model, out, **training):
    training = {"rounds": 1, "batch_size": 24, "local": {"steps": 5}, "optimizer": SGD, **training}
    scenario = {"topology": "flat(1)", "tiers": {"global": {"policy": "fedavg"}}, "training": training}
    return hcddl.simulate(scenario, model=model, dataset=((X, Y), (X, Y)), out=out)


@pytest.mark.parametrize("model", [BUILT_IN, "normalised"])
@pytest.mark.parametrize("frozen", [("0", "1"), ("1", "3.weight"), ("0", "1.weight", "1.bias")])
def test_frozen_training_matches_pytorch(tmp_path, model, frozen):
    module = normalised()

    def ours(name):
        return LAYERS[name[0]] + name[1:] if model is BUILT_IN else f"module1.{name}"

    def state(run):
        tensors = {name: run.weights[ours(name)] for name in module.state_dict() if "num_batches" not in name}
        return {name: torch.tensor(value.T if model is BUILT_IN else value) for name, value in tensors.items()}

    base = simulate(model, tmp_path / "base")
    start = str(base.dir / "model.safetensors")
    tuned = simulate(model, tmp_path / "tuned", init_from=start, freeze=[ours(name) for name in frozen])

    module.load_state_dict(state(base), strict=False)
    module[1].train("1" not in frozen)
    for name, param in module.named_parameters():
        param.requires_grad = not name.startswith(frozen)
    optimizer = torch.optim.SGD(module.parameters(), **SGD)
    for _ in range(5):
        optimizer.zero_grad()
        torch.nn.functional.cross_entropy(module(torch.tensor(X)), torch.tensor(Y)).backward()
        optimizer.step()
    for name, value in state(tuned).items():
        torch.testing.assert_close(
            value, module.state_dict()[name], rtol=0, atol=0 if name.startswith(frozen) else 1e-6
        )
