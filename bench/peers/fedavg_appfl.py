#!/usr/bin/env python3
"""The job of fedavg_numpy.py in APPFL: its serial simulation, a ServerAgent and a ClientAgent for each client.

    target/peers/appfl/bin/python bench/peers/fedavg_appfl.py CLIENTS SAMPLED ROUNDS

Prints seconds without start-up and a warm-up round, fits and the accuracy on the 360 test images.
"""

import logging
import os
import sys
import time

os.environ.update(OMP_NUM_THREADS="1", MKL_NUM_THREADS="1", OPENBLAS_NUM_THREADS="1")
os.environ.update(WANDB_MODE="disabled", WANDB_ERROR_REPORTING="false")

import numpy as np
import torch
from appfl.agent import ClientAgent, ServerAgent
from omegaconf import OmegaConf

sys.dont_write_bytecode = True  # No __pycache__ in the checkout.
from fedavg_numpy import BATCH, RATE, TRAIN, data, initial
from mlp_torch import Mlp

FAST = {"optimize_memory": False}  # The default collects all garbage several times in every fit.
QUIET = {"logging_output_dirname": "", "logging_output_filename": ""}
TRAINING = {
    "trainer": "VanillaTrainer",
    "mode": "epoch",
    "num_local_epochs": 1,
    "train_batch_size": BATCH,
    "optim": "SGD",
    "optim_args": {"lr": float(RATE)},
    "loss_fn": "CrossEntropyLoss",
}


class Client(ClientAgent):
    """Is handed its model and data instead of loading them from source files."""

    def __init__(self, c, model, shard):
        self.model, self.shard, self.metric = model, shard, lambda _labels, _logits: 0
        super().__init__(OmegaConf.create({"client_id": str(c), "train_configs": TRAINING | FAST | QUIET} | FAST))

    def _load_data(self):
        self.train_dataset = list(zip(*(torch.from_numpy(part[self.shard]) for part in data())))
        self.val_dataset = None


def main():
    clients, sampled, rounds = map(int, sys.argv[1:4])
    logging.disable(logging.INFO)
    torch.manual_seed(1)
    rng = np.random.default_rng(1)
    first = initial(rng)
    config = {
        "num_clients": sampled,  # How many updates end a round.
        "num_global_epochs": 1 + rounds,
        "scheduler": "SyncScheduler",
        "scheduler_kwargs": FAST,
        "aggregator": "FedAvgAggregator",
        "aggregator_kwargs": {"client_weights_mode": "sample_size"} | FAST,
    }
    server = ServerAgent(OmegaConf.create({"server_configs": config | FAST | QUIET, "client_configs": {}}))
    agents = [Client(c, Mlp(first), shard) for c, shard in enumerate(np.array_split(np.arange(TRAIN), clients))]
    for agent in agents:
        server.set_sample_size(agent.get_id(), agent.get_sample_size())

    def commit(model):
        for c in range(clients) if sampled == clients else rng.choice(clients, sampled, replace=False):
            agents[c].load_parameters(model)
            agents[c].train()
            fitted, _metadata = agents[c].get_parameters()
            mean = server.global_update(agents[c].get_id(), fitted, blocking=False)
        return mean.result(timeout=0)

    net = Mlp(first)
    model = net.state_dict()
    commit(model)
    start = time.perf_counter()
    while not server.training_finished():
        model = commit(model)
    seconds = time.perf_counter() - start
    fits = sum(agent.trainer.round for agent in agents) - sampled
    assert fits == sampled * rounds, fits
    net.load_state_dict(model)
    print(f"{seconds:.6f} {fits} {net.accuracy():.4f}")


if __name__ == "__main__":
    main()
