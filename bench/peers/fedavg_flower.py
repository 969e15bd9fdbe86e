#!/usr/bin/env python3
"""The job of fedavg_numpy.py in Flower: its FedAvg and its simulation engine, NumPy clients in one Ray actor.

    target/peers/flower/bin/python bench/peers/fedavg_flower.py CLIENTS SAMPLED ROUNDS

Prints seconds without start-up and a warm-up round, fits and the accuracy on the 360 test images.
"""

import os
import sys
import tempfile
import time

os.environ.update(FLWR_TELEMETRY_ENABLED="0", FLWR_LOG_LEVEL="ERROR", RAY_USAGE_STATS_ENABLED="0")
os.environ.update(OMP_NUM_THREADS="1", OPENBLAS_NUM_THREADS="1", RAY_ACCEL_ENV_VAR_OVERRIDE_ON_ZERO="0")

import numpy as np
from flwr.app import ArrayRecord, Message, MetricRecord, RecordDict
from flwr.clientapp import ClientApp
from flwr.serverapp import ServerApp
from flwr.serverapp.strategy import FedAvg
from flwr.simulation import run_simulation

# No __pycache__ in the checkout, from Ray's actor either.
sys.dont_write_bytecode, os.environ["PYTHONDONTWRITEBYTECODE"] = True, "1"
from fedavg_numpy import TRAIN, data, fit, forward, initial

client, server = ClientApp(), ServerApp()


@client.train()
def train(message, context):
    images, labels = data()  # Cached: the actor reads them once.
    c = int(context.node_config["partition-id"])
    # Part c of np.array_split, without making the others.
    size, longer = divmod(TRAIN, int(context.node_config["num-partitions"]))
    shard = slice(*(n * size + min(n, longer) for n in (c, c + 1)))
    rng = np.random.default_rng((c, message.content["config"]["server-round"]))
    model = fit(message.content["arrays"].to_numpy_ndarrays(), images[shard], labels[shard], rng)
    metrics = MetricRecord({"num-examples": shard.stop - shard.start})
    return Message(RecordDict({"arrays": ArrayRecord(list(model)), "metrics": metrics}), reply_to=message)


@server.main()
def serve(grid, _context):
    clients, sampled, rounds = map(int, sys.argv[1:4])
    images, labels = data()
    strategy = FedAvg(
        fraction_train=sampled / clients,
        fraction_evaluate=0.0,
        min_train_nodes=sampled,
        min_available_nodes=clients,
        train_metrics_aggr_fn=lambda replies, _: MetricRecord({"fits": len(replies)}),
    )
    first = ArrayRecord(list(initial(np.random.default_rng(1))))
    strategy.start(grid, first, num_rounds=1)
    start = time.perf_counter()
    result = strategy.start(grid, first, num_rounds=rounds)
    seconds = time.perf_counter() - start
    fits = sum(metrics["fits"] for metrics in result.train_metrics_clientapp.values())
    assert fits == sampled * rounds, fits
    accuracy = (forward(result.arrays.to_numpy_ndarrays(), images[TRAIN:])[1].argmax(axis=1) == labels[TRAIN:]).mean()
    print(f"{seconds:.6f} {fits} {accuracy:.4f}")


def main():
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as scratch:
        os.environ.update(FLWR_HOME=scratch, HOME=scratch)
        # Without this file Ray asks the clouds' metadata services where it runs, even with usage statistics off.
        with open(os.path.join(scratch, "ray_bootstrap_config.yaml"), "w") as file:
            file.write("provider: {type: local}\n")
        config = {
            "init_args": {"num_cpus": 1, "log_to_driver": False, "_temp_dir": scratch},
            "client_resources": {"num_cpus": 1, "num_gpus": 0},
        }
        run_simulation(server, client, num_supernodes=int(sys.argv[1]), backend_config=config)


if __name__ == "__main__":
    main()
