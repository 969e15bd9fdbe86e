"""The imported networks, optimiser and files of HiPS and FedML, against PyTorch, Pillow and h5py."""

import csv
import os
import subprocess
from pathlib import Path

import h5py
import networks
import numpy as np
import pytest
import runs
import torch
from PIL import Image
from safetensors.torch import load_file, save_file

PROGRAM = os.environ["HCDDL_BIN"]
FEDML = "python main_fedavg.py --dataset {} --model"


@pytest.fixture(autouse=True)
def _folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("HCDDL_DATA", str(tmp_path))


def noise(*shape):
    return np.random.default_rng(0).integers(0, 256, shape, np.uint8)


def arrays(x, classes=10, **options):
    np.savez("x.npz", x_train=x, y_train=np.arange(len(x)), x_test=x, y_test=np.arange(len(x)))
    return {"name": "npz", "file": "x.npz", "classes": classes, **options}


def train(out, model, data, optimizer="sgd(0.01)", steps=1, **more):
    training = {"rounds": 1, "batch": 8, "shuffle": False, "local": {"steps": steps}, "optimizer": optimizer, **more}
    scenario = {"topology": "flat(1)", "tiers": {"global": {"policy": "fedavg"}}, "training": training}
    runs.accuracies(PROGRAM, {**scenario, "model": model, "data": data}, Path(out))
    return Path(out)


def flat(values):
    return torch.cat([value.detach().flatten() for value in values])


def keep_relus_off_zero(name, run, x):
    """Moves each bias of a stored MobileNet's batch norms a little, so that zero lies in a wide gap between its outputs.

    Otherwise rounding flips a few of the millions of ReLUs, and one flip can change the gradient by 5e-3.
    """

    def shift(norm, _, output):
        values = output.transpose(0, 1).flatten(1).sort().values
        middles = (values[:, 1:] + values[:, :-1]) / 2
        widest = (values.diff() / (1 + 100 * middles**2)).argmax(1, keepdim=True)
        offsets = middles.gather(1, widest)
        norm.bias -= offsets[:, 0]
        return output - offsets[..., None]

    network, stored = networks.from_run(name, run), load_file(run / "model.safetensors")
    norms = [module for module in network.modules() if isinstance(module, torch.nn.BatchNorm2d)]
    for norm in norms:
        norm.register_forward_hook(shift)
    with torch.no_grad():
        network(torch.tensor(x) / 255)
    biases = {f"batch_norm{number}.bias": norm.bias.detach() for number, norm in enumerate(norms, 1)}
    # The loaded tensors still map this file.
    (run / "model.safetensors").unlink()
    save_file(stored | biases, run / "model.safetensors")


@pytest.mark.parametrize(
    "command, name, shape, classes, count",
    [
        ("python main.py -n", "alexnet", (3, 224, 224), 10, 57_044_810),
        ("python main.py -n", "resnet18-v1", (3, 32, 32), 10, 11_172_042),
        ("python main.py -n", "mobilenet-v1", (3, 32, 32), 10, 3_217_226),
        (FEDML.format("fed_cifar100"), "resnet18_gn", (3, 24, 24), 1000, 11_689_512),
        (FEDML.format("cinic10"), "mobilenet", (3, 32, 32), 10, 3_223_178),
        (FEDML.format("femnist"), "cnn", (1, 28, 28), 62, 1_206_590),
        (FEDML.format("mnist"), "lr", (1, 28, 28), 10, 7_850),
    ],
)
def test_a_network_has_the_size_and_the_gradient_of_pytorch(command, name, shape, classes, count):
    model, x = runs.imported(PROGRAM, f"{command} {name}", Path())["model"], noise(8, *shape)
    # After a step, no residual block is closed any more.
    start = train("a", model, arrays(x, classes))
    if name.startswith("mobilenet"):
        keep_relus_off_zero(name, start, x)
    before = networks.from_run(name, start).double()
    after = networks.from_run(name, train("b", model, arrays(x, classes), "sgd(1)", init_from="a"))
    torch.nn.functional.cross_entropy(before(torch.tensor(x / 255)), torch.arange(8)).backward()
    theirs = flat(weight.grad for weight in before.parameters())
    error = (flat(before.parameters()) - flat(after.parameters()) - theirs).norm() / theirs.norm()
    assert len(theirs) == count and error < 1e-3


def test_amsgrad_takes_the_steps_of_pytorch():
    scenario, x = runs.imported(PROGRAM, "python main_fedavg.py --client_optimizer adam", Path()), noise(8, 28, 28)
    rule = scenario["training"]["optimizer"] | {"lr": 0.001, "beta2": 0.5, "persistent": True}
    model = networks.from_run("lr", train("a", scenario["model"], arrays(x)))
    ours = networks.from_run("lr", train("b", scenario["model"], arrays(x), rule, 10, rounds=2, init_from="a"))
    optimizer = torch.optim.Adam(model.parameters(), betas=(0.9, 0.5), weight_decay=1e-4, amsgrad=True)
    for _ in range(20):
        optimizer.zero_grad()
        torch.nn.functional.cross_entropy(model(torch.tensor(x) / 255), torch.arange(8)).backward()
        optimizer.step()
    assert (flat(ours.parameters()) - flat(model.parameters())).abs().max() < 1e-4


def first_loss(out, data):
    with (train(out, "softmax", data) / "metrics.csv").open() as file:
        return float(next(csv.DictReader(file))["loss"])


@pytest.mark.parametrize("size", [[40, 23], [5, 7]])
def test_images_are_resized_as_by_pillow_also_for_predict(size):
    def resized(x):
        return np.array([Image.fromarray(image).resize(size, Image.BILINEAR) for image in x])

    floats, pixels = noise(8, 16, 12).astype(np.float32) / 255, noise(8, 16, 12, 3)
    assert first_loss("a", arrays(floats, resize=size)) == pytest.approx(first_loss("b", arrays(resized(floats))))
    theirs = first_loss("c", arrays(resized(pixels)))
    assert first_loss("d", arrays(pixels, resize=size)) == pytest.approx(theirs, abs=5e-3)
    Image.fromarray(pixels[0]).save("x.png")
    rows = [
        subprocess.check_output([PROGRAM, "predict", "d", file], text=True).split()[1] for file in ("x.npz", "x.png")
    ]
    np.testing.assert_allclose(*(np.array(row.split(",")[-10:], float) for row in rows), atol=1e-3)


def write_clients(stem, field, x, labels, **storage):
    Path(stem).parent.mkdir(parents=True, exist_ok=True)
    for part in ("train", "test"):
        with h5py.File(f"{stem}_{part}.h5", "w") as file:
            for client in range(len(x) // 2):
                for name, values in {field: x, "label": labels}.items():
                    file.create_dataset(f"examples/{client}/{name}", data=values[2 * client :][:2], **storage)


@pytest.mark.parametrize("storage", [{}, {"compression": "gzip", "shuffle": True}])
def test_hdf5_files_give_the_samples_of_fedml(storage):
    x, labels = noise(60, 28, 28), np.arange(60, dtype=np.int32)
    write_clients("FederatedEMNIST/datasets/fed_emnist", "pixels", 1 - x.astype(np.float32) / 255, labels, **storage)
    assert first_loss("a", "femnist") == pytest.approx(first_loss("b", arrays(255 - x, 62)))
    x = noise(60, 32, 32, 3)
    write_clients("fed_cifar100", "image", x, labels.astype(np.int64), **storage)
    centres = np.array([(image[4:28, 4:28] - image.mean()) / image.std(ddof=1) for image in x], np.float32)
    assert first_loss("c", "fed_cifar100") == pytest.approx(first_loss("d", arrays(centres, 100)))


def test_a_wrong_hdf5_file_is_named(capfd):
    x, labels = noise(4, 32, 32, 3), np.arange(4)
    for arguments, part in [
        (("pixels", x, labels), "`image` and `label`"),
        (("image", x, labels + 98), "the label 100 for the client `1`"),
        (("image", x[:, 1:], labels), "images of [2, 31, 32, 3]"),
        (("image", x / 255, labels), "256 levels"),
    ]:
        write_clients("fed_cifar100", *arguments)
        with pytest.raises(subprocess.CalledProcessError):
            first_loss("a", "fed_cifar100")
        assert part in capfd.readouterr().err
