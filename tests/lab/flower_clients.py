"""Flower clients that save a file train in an asynchronous tree on the lab's hosts. `torch.sh` runs it."""

import os
import re
import sys
import warnings
from pathlib import Path

import numpy as np
from flwr.app import ArrayRecord, Message, MetricRecord, RecordDict
from flwr.clientapp import ClientApp

import hcddl.flower

app = ClientApp()


@app.train()
def train(message, context):
    trained = (message.content["arrays"].to_numpy_ndarrays()[0] + 1) / 2
    np.save(f"client{context.node_config['partition-id']}.npy", trained)
    content = {"arrays": ArrayRecord([trained]), "metrics": MetricRecord({"num-examples": 1})}
    return Message(RecordDict(content), reply_to=message)


clients = hcddl.flower.FlowerClients(app, [np.zeros(1)], lambda _, arrays: (abs(arrays[0][0] - 1), {}))
tiers = {tier: {"policy": "fedasync"} for tier in ("global", "local")}
scenario = {"topology": {"name": "tree", "fanout": [1, 2]}, "tiers": tiers, "training": {"rounds": 40}}
with warnings.catch_warnings(record=True) as said:
    run = hcddl.deploy(scenario, learner=clients, inventory=sys.argv[1], python=sys.argv[2], out="run", check=True)
assert run.loss < 0.05, run.loss
places = re.findall(r"(h\d):/home/pi/([^,\s]+)", " ".join(str(one.message) for one in said))
folders = [Path(os.environ["LAB_DIR"], "hosts", host, "home", folder) for host, folder in places]
assert {file.name for folder in folders for file in folder.iterdir()} == {"client0.npy", "client1.npy"}, said
