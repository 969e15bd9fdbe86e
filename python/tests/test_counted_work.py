"""Each job is charged for the work that it did."""

import itertools
import threading
import time

import numpy as np
import pytest
import torch
from flower_apps import IDEAL, client_app, model, run
from flwr.serverapp.strategy import FedAvg
from test_torch_complete import samples, train
from torch import nn
from torch.utils.checkpoint import checkpoint

import hcddl
import hcddl.flower
import hcddl.torch
from hcddl._torch_cost import Counter, Kernel
from hcddl._torch_meter import Meter

pytestmark = pytest.mark.filterwarnings("error::hcddl.HcddlWarning", "ignore:the final", "ignore:.*never contributed")

DATA = samples(64, 0)
X = DATA.tensors[0]
SCENARIO = {"topology": "flat(3)", "training": {"rounds": 3}, "tiers": {"global": {"policy": "fedavg"}}}


def wide():
    return nn.Sequential(nn.Linear(8, 256), nn.ReLU(), nn.Linear(256, 256), nn.ReLU(), nn.Linear(256, 3))


def three_views(module):
    optimizer = torch.optim.Adam(module.parameters())
    for _ in range(20):
        sum(module(X).sum() for _ in range(3)).backward()
        optimizer.step()


def with_validation(module):
    for _ in range(3):
        train(module, [DATA.tensors] * 5)
        with torch.inference_mode():
            for _ in range(5):
                module(X)


def recomputing(module):
    for _ in range(20):
        checkpoint(module, X, use_reentrant=False).sum().backward()


@pytest.mark.parametrize(
    "loop", [three_views, with_validation, recomputing, lambda one: train(one, [DATA[:n] for n in [64, 8] * 40])]
)
def test_a_sample_of_steps_counts_like_all_of_them(loop):
    module, meter = wide(), Meter()
    with Counter() as counter:
        loop(module)
    with meter.running():
        loop(module)
    work = meter.work()
    assert sum(Kernel(*kernel, times).flops for kernel, times in work.calls.items()) == pytest.approx(
        counter.flops, rel=0.03
    )
    assert not work.unknown and not torch._C._len_torch_dispatch_stack()


def durations(result, node):
    rows = result.timeline.to_pylist()
    return np.array(
        [row["duration_us"] / 1e6 for row in rows if row["node"] == node and row["what"].startswith("train")]
    )


def uneven(module, _):
    client = hcddl.torch.client()
    train(module, [DATA.tensors] * [[10, 30, 5], [40, 10, 20], [5, 5, 5]][client.id][client.version % 3])


def test_a_loop_is_charged_for_the_steps_of_each_job():
    result = hcddl.simulate(SCENARIO, learner=hcddl.torch.learner(wide, [DATA] * 3, test=DATA, fit=uneven))
    found = np.concatenate([durations(result, node) for node in ("worker1", "worker2")])
    np.testing.assert_allclose(found / found.sum(), np.array([10, 30, 5, 40, 10, 20]) / 115, rtol=0.2)


@pytest.mark.parametrize("hosts", [{}, {"one": {"nodes": ["worker1", "worker2"]}}])
def test_counted_jobs_resume_and_do_not_depend_on_threads(hosts):
    changes = {"training.rounds": 9, "hosts": hosts, "evaluation.every": 1}
    options = {
        "learner": hcddl.torch.learner(wide, [DATA] * 3, test=DATA, fit=uneven),
        "policy": "fedasync",
        "set": changes,
    }
    whole = hcddl.simulate(SCENARIO, threads=1, **options).summary
    resumed = hcddl.resume(
        hcddl.simulate(SCENARIO, threads=3, on_round=lambda row: row["version"] == 4, **options)
    ).summary
    assert (resumed.weight_digest, resumed.trace_digest) == (whole.weight_digest, whole.trace_digest)


def test_longer_sequences_take_longer():
    data = [[(torch.ones(length, 8), 0)] * 32 for length in (4, 4, 40)]
    learner = hcddl.torch.learner(wide, data, test=data[0], loss=lambda model, batch: model(batch[0]).square().mean())
    result = hcddl.simulate(SCENARIO, learner=learner)
    assert 6 < durations(result, "worker3").sum() / durations(result, "worker1").sum() < 12


def test_flower_clients_are_charged_for_their_steps_and_not_for_their_examples():
    clients = client_app(lambda w, *_: train(wide(), [DATA.tensors] * 10) or w)
    result = run(lambda grid: FedAvg().start(grid, model(1), 3), clients, {"devices": {}})
    assert durations(result, "worker3").sum() == pytest.approx(durations(result, "worker1").sum(), rel=0.15)


def test_counted_jobs_run_side_by_side():
    together, calls = threading.Barrier(2, timeout=20), itertools.count()

    def fit(w, context, _):
        torch.ones(256, 512) @ torch.ones(512, 512)
        # The first job of a run is alone.
        if next(calls) % 3:
            together.wait()
        return w

    assert hcddl.flower.simulate(client_app(fit), SCENARIO, initial_arrays=model(1), threads=3).summary.commits == 3


def test_under_a_policy_sleep_is_virtual_and_an_unknown_cost_is_named():
    clients = client_app(lambda w, *_: time.sleep(600) or w)
    assert hcddl.flower.simulate(clients, SCENARIO | IDEAL, initial_arrays=model(1)).summary.virtual_time_s == 3 * 601
    with pytest.warns(hcddl.HcddlWarning, match="cost of training is unknown"):
        hcddl.flower.simulate(clients, SCENARIO, initial_arrays=model(1))


def test_declared_operations_take_as_long_as_counted_ones():
    learners = (hcddl.torch.learner(wide, [DATA] * 3, test=DATA, flops=flops) for flops in (None, 2 * 256 * 267))
    counted, declared = (durations(hcddl.simulate(SCENARIO, learner=one), "worker1").sum() for one in learners)
    assert 1 / 1.5 < declared / counted < 1.5
