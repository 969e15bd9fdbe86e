"""Runs Flower's example apps under `flwr run` and `hcddl flower`, and compares their results.

    unshare --map-root-user --net sh -c 'ip link set lo up && python bench/python/flower_examples.py FLOWER_CLONE DIR'

It needs `flwr[simulation]`, the apps' dependencies, and Fashion-MNIST in `HCDDL_DATA`, which stands for their images.
DIR keeps a copy of each app in which only the download is replaced.
"""

import argparse
import gzip
import importlib
import json
import math
import os
import pickle
import re
import shutil
import sys
from pathlib import Path
from typing import Any

import numpy as np
from flwr_run import in_flower, offline, timed

# Every client takes part, since the two runs would sample others.
APPS = {
    "examples/quickstart-pytorch": ("4", "num-server-rounds=2 fraction-evaluate=1.0 learning-rate=0.01"),
    "examples/quickstart-sklearn": ("3", "num-server-rounds=3"),
    "examples/quickstart-xgboost": ("3", "fraction-train=1.0 fraction-evaluate=1.0"),
    "examples/flower-secure-aggregation": ("5", "num-server-rounds=1 timeout=40.0"),
    "baselines/fedbn": ("5", "num-server-rounds=2"),
}
DOWNLOAD = """
import datasets

def _load(path, *_, split=None, **__):
    found = datasets.load_from_disk({folder!r} + "/" + path.split("/")[-1], keep_in_memory=True)
    return found[split] if split else found

datasets.load_dataset = _load
"""
DOMAINS = {"MNIST": False, "USPS": False, "SVHN": True, "SynthDigits": True, "MNIST_M": True}


def fashion(part: str, count: int) -> tuple[Any, Any]:
    def read(kind: str, header: int) -> Any:
        file = next(Path(os.environ["HCDDL_DATA"], "fashion_mnist").glob(f"{part}-{kind}*"))
        return np.frombuffer((gzip.decompress if file.suffix == ".gz" else bytes)(file.read_bytes()), np.uint8)[header:]

    return read("images", 16).reshape(-1, 28, 28)[:count], read("labels", 8)[:count].astype(int)


def write_data(folder: Path) -> None:
    datasets, image, sklearn = map(importlib.import_module, ("datasets", "PIL.Image", "sklearn.datasets"))

    def save(name: str, **splits: Any) -> None:
        datasets.DatasetDict({key: datasets.Dataset.from_dict(one) for key, one in splits.items()}).save_to_disk(
            folder / name
        )

    def pictures(x: Any, y: Any) -> dict[str, Any]:
        return {"img": [image.fromarray(np.pad(one, 2)).convert("RGB") for one in x], "label": y}

    save("cifar10", train=pictures(*fashion("train", 6400)), test=pictures(*fashion("t10k", 1000)))
    x, y = sklearn.load_iris(return_X_y=True)
    save("iris", train=dict(zip(["sepal_length", "sepal_width", "petal_length", "petal_width"], x.T), species=y))
    x, y = sklearn.load_breast_cancer(return_X_y=True)
    save("higgs", train={"inputs": x, "label": y})
    parts = zip(*(np.split(array, 55) for array in fashion("train", 55 * 64)))
    for domain, has_colours in DOMAINS.items():
        (folder / domain / "partitions").mkdir(parents=True)
        for name, (x, y) in zip(["test", *(f"partitions/train_part{n}" for n in range(10))], parts):
            (folder / domain / f"{name}.pkl").write_bytes(
                pickle.dumps((np.stack([x] * 3, -1) if has_colours else x, y))
            )


def copy_app(source: Path, folder: Path) -> Path:
    """Returns a second copy, whose components are the probe's."""
    app = Path(shutil.copytree(source, folder / source.name, dirs_exist_ok=True))
    package, data = next(app.glob("*/server_app.py")).parent, str(folder / "data")
    of_fedbn = f"from . import dataset\ndataset.DATA_DIRECTORY = {data!r}\n"
    (package / "__init__.py").write_text(of_fedbn if package.name == "fedbn" else DOWNLOAD.format(folder=data))
    probed = Path(shutil.copytree(app, folder / "probed" / app.name, dirs_exist_ok=True))
    shutil.copy(Path(__file__).with_name("flower_probe.py"), probed / package.name)
    text = re.sub(r"\.(server|client)_app:app", r".flower_probe:\1", (app / "pyproject.toml").read_text())
    (probed / "pyproject.toml").write_text(text.partition("[tool.flwr.federations")[0])
    return probed


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("clone", type=os.path.abspath)
    parser.add_argument("folder", type=os.path.abspath)
    parser.add_argument("--only", default="")
    given = parser.parse_args()
    folder, differences = Path(given.folder), 0
    if not (folder / "data").exists():
        write_data(folder / "data")
    for name, (clients, config) in (item for item in APPS.items() if given.only in item[0]):
        app = str(copy_app(Path(given.clone, name), folder))
        with offline():
            os.environ["PROBE_RESULT"] = str(result := Path("result.json").absolute())
            our_time = timed("hcddl", "flower", app, "--num-supernodes", clients, "--run-config", config)
            ours = json.loads(result.rename("ours.json").read_text())
            print(f"{name}: hcddl {our_time:.0f} s, Flower {in_flower(app, clients, config):.0f} s")
            theirs = json.loads(result.read_text())
        for key in sorted(ours.keys() | theirs.keys()):
            differences += not math.isclose(ours[key], theirs[key], rel_tol=1e-3)
            print(f"  {key:24} {ours[key]:12.6f} {theirs[key]:12.6f}", flush=True)
    sys.exit(differences > 0)


if __name__ == "__main__":
    main()
