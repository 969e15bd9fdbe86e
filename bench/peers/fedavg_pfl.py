#!/usr/bin/env python3
"""The job of fedavg_numpy.py in Apple's pfl-research: its FederatedAveraging and SimulatedBackend, on PyTorch.

    target/peers/pfl/bin/python bench/peers/fedavg_pfl.py CLIENTS SAMPLED ROUNDS

Prints seconds without start-up and a warm-up round, fits and the accuracy on the 360 test images.
"""

import os
import sys
import time

os.environ.update(OMP_NUM_THREADS="1", MKL_NUM_THREADS="1", OPENBLAS_NUM_THREADS="1", PFL_PYTORCH_DEVICE="cpu")

import numpy as np
import torch
from pfl.aggregate.base import get_num_devices_weight_name
from pfl.aggregate.simulate import SimulatedBackend
from pfl.aggregate.weighting import WeightByDatapoints
from pfl.algorithm import FederatedAveraging, NNAlgorithmParams
from pfl.callback.base import TrainingProcessCallback
from pfl.common_types import Population
from pfl.data import FederatedDataset
from pfl.data.dataset import Dataset
from pfl.hyperparam import NNTrainHyperParams
from pfl.metrics import Metrics
from pfl.model.pytorch import PyTorchModel

sys.dont_write_bytecode = True  # No __pycache__ in the checkout.
from fedavg_numpy import BATCH, RATE, TRAIN, data, initial
from mlp_torch import Mlp


class Net(Mlp):
    def loss(self, x, y):
        return torch.nn.functional.cross_entropy(self(x), y)

    def metrics(self, _x, _y):
        return {}


class Watch(TrainingProcessCallback):
    """Takes back round 0, the warm-up, in which pfl always evaluates; then starts the clock and counts fits."""

    def on_train_begin(self, *, model):
        self.first, self.fits = model.get_parameters(), 0
        return Metrics()

    def after_central_iteration(self, aggregate_metrics, model, *, central_iteration):
        if central_iteration == 0:
            model.set_parameters(self.first)
            self.start = time.perf_counter()
        else:
            self.fits += aggregate_metrics[get_num_devices_weight_name(Population.TRAIN)]
        return False, Metrics()


def main():
    clients, sampled, rounds = map(int, sys.argv[1:4])
    images, labels = data()
    shards = np.array_split(np.arange(TRAIN), clients)
    rng = np.random.default_rng(1)
    net, watch = Net(initial(rng)), Watch()

    def drawn():
        """pfl's own samplers draw with replacement or go in turn."""
        while True:
            yield from range(clients) if sampled == clients else rng.choice(clients, sampled, replace=False)

    def dataset(c):
        order = rng.permutation(shards[c])
        return Dataset((torch.from_numpy(images[order]), torch.from_numpy(labels[order])))

    FederatedAveraging().run(
        NNAlgorithmParams(1 + rounds, evaluation_frequency=1 + rounds, train_cohort_size=sampled, val_cohort_size=0),
        SimulatedBackend(FederatedDataset(dataset, drawn().__next__), None, [WeightByDatapoints()]),
        PyTorchModel(net, torch.optim.SGD, central_optimizer=torch.optim.SGD(net.parameters(), lr=1.0)),
        NNTrainHyperParams(local_num_epochs=1, local_learning_rate=float(RATE), local_batch_size=BATCH),
        callbacks=[watch],
        send_metrics_to_platform=False,
    )
    seconds = time.perf_counter() - watch.start
    assert watch.fits == sampled * rounds, watch.fits
    print(f"{seconds:.6f} {watch.fits} {net.accuracy():.4f}")


if __name__ == "__main__":
    main()
