"""One network with batch norm and one dataset, through every way to bring training."""

import copy
import functools
import tempfile
from collections import OrderedDict

import numpy as np
import torch
from flwr.app import ArrayRecord, Message, MetricRecord, RecordDict
from flwr.client import NumPyClient
from flwr.clientapp import ClientApp
from flwr.serverapp import ServerApp
from flwr.serverapp.strategy import FedAvg
from safetensors.numpy import save_file
from torch import nn
from torch.nn.functional import cross_entropy
from torch.utils.data import DataLoader, TensorDataset

import hcddl
import hcddl.flower
import hcddl.torch

LR = 0.1


def train(model, batches):
    losses, optimizer = [], torch.optim.SGD(model.parameters(), lr=LR)
    for x, y in batches:
        optimizer.zero_grad()
        (loss := cross_entropy(model(x), y)).backward()
        optimizer.step()
        losses.append(loss.item())
    return np.mean(losses)


@hcddl.partition
def in_order(labels, shards, seed, *, sizes):
    return np.split(np.arange(len(labels)), np.cumsum(sizes)[:-1])


class Task:
    """Each method named in `ENTRY_POINTS` simulates a scenario, or with `resume=True` continues the run in `out`."""

    def __init__(self, sizes, batch, width):
        self.sizes, self.batch, self.width = sizes, batch, width
        x = torch.randn(sum(sizes), width, generator=torch.Generator().manual_seed(0))
        self.test = TensorDataset(x, x[:, :4].argmax(1))
        self.shards = [TensorDataset(*part) for part in zip(*(one.split(sizes) for one in self.test.tensors))]
        torch.manual_seed(1)
        self._first = None
        self._first = self.net().state_dict()
        self._module = self.net()
        self._folder = tempfile.TemporaryDirectory()

    def net(self):
        linear1, norm, linear2 = (
            nn.Linear(self.width, self.width + 1),
            nn.BatchNorm1d(self.width + 1),
            nn.Linear(self.width + 1, 4),
        )
        module = nn.Sequential(OrderedDict(linear1=linear1, act=nn.Tanh(), batch_norm1=norm, linear2=linear2))
        module.load_state_dict(self._first or module.state_dict())
        return module

    def weights(self, run):
        """By PyTorch's names and layout, without the counter."""
        found = {name.removeprefix("module1."): values for name, values in run.weights.items()}
        found = {name: found.get(name, found.get(f"array{place}")) for place, name in enumerate(self._first)}
        found.pop("batch_norm1.num_batches_tracked")
        return {name: values if values.shape == self._first[name].shape else values.T for name, values in found.items()}

    def _simulate(self, scenario, changes, resume=False, set=None, **options):
        if resume:
            return hcddl.resume(options["out"], threads=options["threads"])
        return hcddl.simulate(scenario, set=changes | (set or {}), **options)

    def _batched(self, scenario, changes, **options):
        return self._simulate(
            scenario, changes | {"training.batch_size": self.batch, "training.shuffle": False}, **options
        )

    def _on_arrays(self, scenario, **options):
        hcddl.dataset("of_task", *hcddl.torch.arrays(self.test, self.test))
        return self._batched(
            scenario, {"partition": {"name": "in_order", "sizes": self.sizes}, "dataset": "of_task"}, **options
        )

    def native(self, scenario, **options):
        file = f"{self._folder.name}/first.safetensors"
        save_file({name: values.numpy().T.copy() for name, values in self._first.items() if values.dim()}, file)
        layers = [{"name": "linear", "outputs": self.width + 1, "activation": "tanh"}, "batch_norm", "linear(classes)"]
        return self._on_arrays(scenario, model={"name": "layers", "layers": layers}, init_from=file, **options)

    def torch_model(self, scenario, **options):
        return self._on_arrays(scenario, model=hcddl.torch.model(lambda: self.net(), name="of_task"), **options)

    def learner(self, scenario, fit=None, **options):
        return self._batched(
            scenario, {}, learner=hcddl.torch.learner(self.net, self.shards, test=self.test, fit=fit), **options
        )

    learner_fit = functools.partialmethod(learner, fit=train)

    def own_loader(self, scenario, **options):
        return self.learner(scenario, lambda model, _: train(model, self._loader(hcddl.torch.client().id)), **options)

    def _loader(self, client):
        return DataLoader(self.shards[client], self.batch)

    def _loaded(self, arrays):
        module = copy.deepcopy(self._module)
        module.load_state_dict(
            {name: torch.tensor(array).view_as(like) for (name, like), array in zip(self._first.items(), arrays)}
        )
        return module

    def _fit(self, client, arrays, batches=None):
        loss = train(module := self._loaded(arrays), batches or self._loader(client))
        return [values.numpy() for values in module.state_dict().values()], self.sizes[client], {"train_loss": loss}

    def _evaluate(self, _, arrays):
        return cross_entropy(self._loaded(arrays).eval()(self.test.tensors[0]), self.test.tensors[1]).item(), {}

    def subclass(task, scenario, method="gradient", **options):
        def split(params):
            return np.split(params, np.cumsum([values.numel() for values in task._first.values()]))

        def flat(arrays):
            return np.concatenate([np.ravel(array) for array in arrays])

        def batch_of(shard, step):
            start = step % -(-task.sizes[shard] // task.batch) * task.batch
            return task.shards[shard][start : start + task.batch]

        class Own(hcddl.Learner):
            tensors = tuple(
                (name, list(one.shape), "running" in name or not one.dim()) for name, one in task._first.items()
            )
            batch = task.batch

            def samples(self, shard):
                return task.sizes[shard]

            def first(self, seed):
                return flat(task._first.values())

            def evaluate(self, params, shard):
                return task._evaluate(0, split(params))[0], 0, 1

            def gradient(self, shard, batch, params, key):
                module, (x, y) = task._loaded(split(params)), batch_of(shard, batch)
                (loss := cross_entropy(module(x), y)).backward()
                tensors = module.state_dict(keep_vars=True).values()
                return flat(one if one.grad is None else one.grad for one in tensors), loss.item(), len(x)

            def train(self, shard, version, params, steps, key):
                arrays, samples, metrics = task._fit(
                    shard, split(params), [batch_of(shard, step) for step in range(steps)]
                )
                return flat(arrays), metrics["train_loss"], steps * min(samples, task.batch)

        if method == "train":
            del Own.gradient
        return task._simulate(scenario, {}, learner=hcddl.learner(Own, name="of_task"), **options)

    subclass_train = functools.partialmethod(subclass, method="train")

    def _client_app(self):
        app = ClientApp()

        @app.train()
        def fit(message, context):
            given = message.content["arrays"]
            arrays, samples, metrics = self._fit(context.node_config["partition-id"], given.to_numpy_ndarrays())
            named = ArrayRecord(dict(zip(given, ArrayRecord(arrays).values())))
            return Message(
                RecordDict({"arrays": named, "metrics": MetricRecord({"num-examples": samples, **metrics})}),
                reply_to=message,
            )

        return app

    def flower_clients(self, scenario, **options):
        first = ArrayRecord(self._first)
        return hcddl.flower.simulate(
            self._client_app(), scenario, initial_arrays=first, evaluate_fn=self._evaluate, **options
        )

    def numpy_clients(task, scenario, **options):
        class Client(NumPyClient):
            def __init__(self, context):
                self.id = context.node_config["partition-id"]

            def fit(self, arrays, config):
                return task._fit(self.id, arrays)

        return hcddl.flower.simulate(
            Client, scenario, initial_arrays=list(task._first.values()), evaluate_fn=task._evaluate, **options
        )

    def flower_strategy(self, scenario, **options):
        return self.flower_clients(scenario, strategy=FedAvg(fraction_evaluate=0), **options)

    def flower_app(self, scenario, **options):
        server, first, rounds = ServerApp(), ArrayRecord(self._first), scenario["training"]["rounds"]
        server.main()(lambda grid, _: FedAvg(fraction_evaluate=0).start(grid, first, rounds))
        cluster = {key: value for key, value in scenario.items() if key not in ("training", "tiers")}
        return hcddl.flower.run_app((server, self._client_app()), cluster, **options)


# By the columns of the manual's table.
ENTRY_POINTS = {
    "`torch.learner`, `torch.model`, `Learner.gradient`": ["learner", "torch_model", "subclass"],
    "`fit=`, `Learner.train`": ["learner_fit", "subclass_train"],
    "Flower clients": ["flower_clients", "numpy_clients"],
}
