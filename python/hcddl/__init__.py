"""Deterministic simulation of federated and distributed training, with bit-identical results on every run.

There are two recommended ways to bring your own model:

    learner = hcddl.torch.learner(module, train, test=test)           # a PyTorch module and its data
    learner = hcddl.flower.FlowerClients(client_app, initial_arrays)  # the clients of a Flower app

Import `hcddl.torch` or `hcddl.flower`, and pass `learner=learner` to `simulate`, `study` or `deploy`. Built-in models need neither:

    run = hcddl.simulate("scenario.yml", set={"tiers.global.policy": "fedbuff(4)"}, seed=3)
    run.accuracy, run.metrics.to_pandas(), run.weights["linear1.weight"]
"""

import os as _os

# Code that Python calls may need the stacks that its own threads have; those of the simulator are smaller unless told otherwise.
_os.environ.setdefault("RUST_MIN_STACK", str(16 << 20))

from . import laws, test, trackers  # noqa: E402
from ._client_job import ClientJob
from ._commands import (
    check,
    check_repeats,
    command,
    explore,
    load,
    replay,
    resume,
    simulate,
    simulate_async,
    study,
)
from ._deploy import deploy
from ._engines import Devices, Ray, Slurm
from ._errors import HcddlError, HcddlWarning, ScenarioError
from ._examples import examples, init
from ._extend import (
    Codec,
    Learner,
    Model,
    Policy,
    Selector,
    ServerOptimizer,
    aggregator,
    codec,
    data,
    dataset,
    fold,
    latency,
    learner,
    metric,
    model,
    partition,
    policy,
    selector,
    server_optimizer,
    server_rule,
)
from ._hcddl import Child, Event, Job, RandomStream, Server, Update, Verdict
from ._hcddl import version as _version
from ._learner import client_state
from ._peers import Peer, PeerAlgorithm, peer_algorithm
from ._results import Exploration, Plot, Run, Study, Summary
from ._schedules import Buffered, Rounds
from ._server_rule import ClientUpdate
from ._tune import Tuning, tune
from ._view import Viewer, view
from ._weights import Weights, average
from .scenario import Scenario

# Last, because they are written against the names above.
from . import algorithms  # isort: skip

__version__ = _version()

__all__ = [
    "Buffered",
    "Child",
    "ClientJob",
    "ClientUpdate",
    "Codec",
    "Devices",
    "Event",
    "Exploration",
    "HcddlError",
    "HcddlWarning",
    "Job",
    "Learner",
    "Model",
    "Peer",
    "PeerAlgorithm",
    "Plot",
    "Policy",
    "RandomStream",
    "Ray",
    "Rounds",
    "Run",
    "Scenario",
    "ScenarioError",
    "Selector",
    "Server",
    "ServerOptimizer",
    "Slurm",
    "Study",
    "Summary",
    "Tuning",
    "Update",
    "Verdict",
    "Viewer",
    "Weights",
    "aggregator",
    "algorithms",
    "average",
    "check",
    "check_repeats",
    "client_state",
    "codec",
    "command",
    "data",
    "dataset",
    "deploy",
    "examples",
    "explore",
    "fold",
    "init",
    "latency",
    "laws",
    "learner",
    "load",
    "metric",
    "model",
    "partition",
    "peer_algorithm",
    "policy",
    "replay",
    "resume",
    "selector",
    "server_optimizer",
    "server_rule",
    "simulate",
    "simulate_async",
    "study",
    "test",
    "trackers",
    "tune",
    "view",
]
