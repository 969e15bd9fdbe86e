"""CIFAR in torchvision's layout gives the same samples as its binary version."""

import io
import os
import pickle

import numpy as np
import pytest

import hcddl

PIXELS = np.random.default_rng(0).integers(0, 256, (6, 3072), dtype=np.uint8)
TEN = [f"data_batch_{number}" for number in range(1, 6)] + ["test_batch"]


def python2(batch):
    """Writes every string as Python 2 did in the published files."""

    def save(pickler, text):
        raw = text.encode() if isinstance(text, str) else text
        short = len(raw) < 256
        pickler.write(pickle.SHORT_BINSTRING if short else pickle.BINSTRING)
        pickler.write(len(raw).to_bytes(1 if short else 4, "little") + raw)
        pickler.memoize(text)

    pickler = pickle._Pickler(file := io.BytesIO(), protocol=2)
    pickler.dispatch = {**pickler.dispatch, str: save, bytes: save}
    pickler.dump(batch)
    return file.getvalue()


def digest(root, folder, files, content, dataset="cifar10"):
    (root / folder).mkdir(parents=True)
    for file in files:
        (root / folder / file).write_bytes(content)
    scenario = {"topology": "flat(1)", "model": "softmax", "dataset": dataset, "data_dir": str(root)}
    return hcddl.simulate(scenario, set={"training.rounds": 1}).summary.weight_digest


@pytest.mark.filterwarnings("ignore::hcddl.HcddlWarning")
@pytest.mark.parametrize("dataset", ["cifar10", "cifar100(fine)", "cifar100(coarse)"])
def test_both_versions_train_the_same_weights(tmp_path, dataset):
    folder, files, labels = "cifar-10-batches-py", TEN, {"labels": [9, 0, 3, 3, 1, 7]}
    if dataset != "cifar10":
        folder, files = "cifar-100-python", ["train", "test"]
        labels = {"coarse_labels": [19, 0, 3, 3, 1, 7], "fine_labels": [99, 5, 40, 41, 0, 8]}
    records = np.column_stack([*labels.values(), PIXELS]).astype(np.uint8).tobytes()
    expected = digest(tmp_path / "binary", "", [f"{file}.bin" for file in files], records, dataset)
    batch = {"batch_label": "a batch", "data": PIXELS, "filenames": ["a.png"] * 6, **labels}
    forms = [python2(batch), python2({**batch, "data": np.asfortranarray(PIXELS)})]
    for number, content in enumerate(forms + [pickle.dumps(batch, protocol) for protocol in (2, 4)]):
        assert digest(tmp_path / str(number), folder, files, content, dataset) == expected


def test_a_wrong_batch_is_refused_and_never_executed(tmp_path):
    class Call:
        def __reduce__(self):
            return os.mkdir, (str(tmp_path / "executed"),)

    good = {"data": PIXELS, "labels": [0] * 6}
    cases = [
        (python2(good)[:5000], "is truncated"),
        (b"<html>", "is not a pickle"),
        (python2({"data": PIXELS}), "has no list `labels`"),
        (python2({**good, "labels": [0] * 5}), "array of 5 x 3072"),
        (python2({**good, "labels": [10] * 6}), "label 10 for image 0"),
        (python2({**good, "data": PIXELS / 255}), "not a uint8 array"),
        (python2({**good, "data": Call()}), "not a uint8 array"),
    ]
    for number, (content, message) in enumerate(cases):
        with pytest.raises(hcddl.ScenarioError, match=f"data_batch_1.*{message}"):
            digest(tmp_path / str(number), "cifar-10-batches-py", TEN, content)
    assert not (tmp_path / "executed").exists()
