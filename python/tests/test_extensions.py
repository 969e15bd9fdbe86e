"""What Python adds: the same results as the same thing in Rust, and its own exceptions."""

import collections
import concurrent.futures

import numpy as np
import pytest

import hcddl

SMALL = {
    "topology": "flat(4)",
    "model": "softmax",
    "training": {"rounds": 40},
    "devices": {"default": {"name": "fixed", "step_time": "5ms"}, "slowdown": {"worker4": 3}},
}


def digests(scenario, **options):
    summary = hcddl.simulate(scenario, **options).summary
    return summary.trace_digest, summary.weight_digest


@hcddl.policy
class Buffered(hcddl.Policy):
    """FedBuff (Nguyen et al., 2022): commits when k updates are there."""

    update, fold, optimizer = "delta", "mean", "sgd(1.0)"

    def __init__(self, k=10):
        self.k = k

    def on(self, event, server):
        if event.kind == "start":
            return hcddl.Verdict(reply=server.free())
        if event.kind == "update":
            pending = server.pending
            if len(pending) >= self.k:
                return hcddl.Verdict(fold={u.id: (1 + u.staleness) ** -0.5 for u in pending[: self.k]})
            return hcddl.Verdict(reply=[u.child for u in pending if u.id == event.update])
        if event.kind == "folded":
            return hcddl.Verdict(reply=server.contributors[-1:])
        if event.kind == "joined":
            return hcddl.Verdict(reply=[event.child])


def test_a_policy_gives_the_digests_of_its_twin_in_rust():
    assert digests(SMALL, policy=Buffered) == digests(SMALL, policy="fedbuff")
    assert digests(SMALL, policy="buffered(3)", threads=1) == digests(SMALL, policy="fedbuff(3)", threads=2)


def test_a_policy_obeys_the_laws_of_all():
    hcddl.laws.check("buffered(3)", schedules=40)


def test_a_policy_that_waits_for_ever_is_found():
    class Sleepy(Buffered):
        def on(self, event, server):
            return None if server.version == 5 else super().on(event, server)

    with pytest.raises(hcddl.laws.LawBroken):
        hcddl.laws.check(Sleepy, schedules=20)


def test_an_exception_ends_the_run_with_its_place():
    class Broken(Buffered):
        def on(self, event, server):
            if server.version == 3:
                raise ZeroDivisionError("in my policy")
            return super().on(event, server)

    with pytest.raises(ZeroDivisionError, match="in my policy") as error:
        hcddl.simulate(SMALL, policy=Broken)
    # Notes are shown from Python 3.11 on.
    assert all("version 3" in note for note in getattr(error.value, "__notes__", []))


@pytest.mark.parametrize(
    ("verdict", "message"),
    [
        (lambda server: hcddl.Verdict(reply=[99]), "this server has no child 99"),
        (lambda server: hcddl.Verdict(fold=[99]), "update 99 is not pending"),
        (lambda server: 3, "returns an `hcddl.Verdict` or None"),
        (lambda server: hcddl.Verdict(timer=-1), "expected 0 to 10"),
        (lambda server: hcddl.Verdict(drop={1: "ugly"}), 'the reason "late" or "stale"'),
    ],
)
def test_wrong_answers_are_told(verdict, message):
    class Wrong(Buffered):
        def on(self, event, server):
            return verdict(server)

    with pytest.raises((ValueError, TypeError), match=message):
        hcddl.simulate(SMALL, policy=Wrong)


def test_a_server_cannot_be_kept():
    kept = []

    class Keeper(Buffered):
        def on(self, event, server):
            kept.append(server)
            return super().on(event, server)

    hcddl.simulate(SMALL, policy=Keeper)
    with pytest.raises(RuntimeError, match="until `on` returns"):
        kept[0].pending


def test_options_are_those_of_the_constructor():
    with pytest.raises(hcddl.ScenarioError, match="unexpected keyword argument 'size'"):
        hcddl.simulate(SMALL, policy={"name": "buffered", "size": 3})
    assert "FedBuff (Nguyen et al., 2022)" in hcddl.command("list", "policies")


@hcddl.fold
def middle(updates, weights, model):
    return np.median(updates, axis=0)


def test_a_fold_in_numpy_gives_the_weights_of_its_twin():
    rust, python = (digests(SMALL, policy="sync", set={"tiers.global.fold": fold}) for fold in ("median", "middle"))
    assert rust[1] == python[1]


@hcddl.codec
class Half(hcddl.Codec):
    def size(self, n):
        return 2 * n

    def encode(self, values, stream):
        return values.astype(np.float16).tobytes()

    def decode(self, data, n):
        return np.frombuffer(data, np.float16)


@hcddl.server_optimizer(name="my_momentum")
class Momentum(hcddl.ServerOptimizer):
    slots = 1

    def __init__(self, lr=0.1, beta=0.9):
        self.lr, self.beta = np.float32(lr), np.float32(beta)

    def step(self, model, gradient, state, step):
        state[0][:] = self.beta * state[0] + gradient
        return model - self.lr * state[0]


@hcddl.selector
class Turns(hcddl.Selector):
    def select(self, wanted, candidates, round, server):
        return [candidates[(round * wanted + i) % len(candidates)] for i in range(wanted)]


@hcddl.latency
def waits(stream, *, mean=0.01):
    return mean * stream.exponential()


@hcddl.partition
def stripes(classes, shards, seed):
    return [range(shard, len(classes), shards) for shard in range(shards)]


@hcddl.metric
def size(seen):
    return {name: float(np.linalg.norm(model)) for name, model in seen["models"].items()}


def test_all_that_can_be_added_works_and_repeats():
    changes = {
        "tiers.global": {
            "policy": {"name": "sync", "clients": 2},
            "select": "turns",
            "optimizer": "my_momentum",
            "compression": {"up": "half"},
        },
        "partition": "stripes",
        "network.lan.latency": "waits(0.002)",
        "evaluation.metrics": ["accuracy", "size"],
    }
    hcddl.check_repeats(SMALL, set=changes)
    run = hcddl.simulate(SMALL, set=changes)
    assert run.accuracy > 0.5 and run.metrics["size[global]"][-1].as_py() > 1.0


def test_what_does_not_repeat_is_found():
    @hcddl.fold
    def noisy(updates, weights, model):
        return updates.mean(axis=0) + np.random.default_rng().normal(size=updates.shape[1]) * 0.01

    with pytest.raises(hcddl.HcddlError, match="two runs part at evaluation"):
        hcddl.check_repeats(SMALL, policy="sync", set={"tiers.global.fold": "noisy", "evaluation.every": 10})


def test_arrays_are_data():
    rng = np.random.default_rng(1)
    x = rng.normal(size=(400, 6))
    classes, numbers = (x[:, 0] > 0).astype(int), x @ rng.normal(size=(6, 2))
    run = hcddl.simulate(SMALL, data=((x[:300], classes[:300]), (x[300:], classes[300:])))
    assert run.accuracy > 0.9
    run = hcddl.simulate(SMALL, model="linear", data=((x[:300], numbers[:300]), (x[300:], numbers[300:])))
    assert run.loss < 1.0
    with pytest.raises(ValueError, match="found NaN or infinity"):
        hcddl.simulate(SMALL, data=((x * np.nan, classes), (x, classes)))


class Line(hcddl.Learner):
    """Looks for 0, 1, 2, 3 by noisy measurements."""

    batch, flops, tensors = 10, 100.0, [("w", [4])]

    def samples(self, shard):
        return 50

    def first(self, seed):
        return np.zeros(4)

    def gradient(self, shard, batch, params, key):
        x = np.random.default_rng(key).normal(size=(10, 4))
        error = x @ (params - np.arange(4))
        return x.T @ error / 10, float((error**2).mean()), 10

    def evaluate(self, params, shard):
        return float(((params - np.arange(4)) ** 2).sum()), 0.0, 1


@pytest.mark.parametrize("policy", ["async", "fedavg", "scaffold", "fedbuff(2)"])
def test_a_learner_is_trained_by_every_policy(policy):
    scenario = {"topology": "flat(3)", "training": {"rounds": 60}}
    assert hcddl.simulate(scenario, learner=Line, policy=policy).loss < 1e-3
    hcddl.check_repeats(scenario, learner=Line, policy=policy)


def test_a_learner_that_steps_itself_sends_no_gradients():
    class Steps(Line):
        gradient = property(lambda self: (_ for _ in ()).throw(AttributeError()))

        def train(self, shard, version, params, steps, key):
            return params + 0.5 * (np.arange(4) - params), 0.0, 50

    scenario = {"topology": "flat(3)", "training": {"rounds": 30}}
    assert hcddl.simulate(scenario, learner=Steps, policy="fedavg").loss < 1e-3
    with pytest.raises(hcddl.ScenarioError, match="runs its own training loop"):
        hcddl.simulate(scenario, learner=Steps, policy="async")


def test_an_exception_belongs_to_the_run_that_raised_it(tmp_path):
    """Runs of a study are built on threads of their own, while another run goes on."""

    @hcddl.fold
    def broken_fold(updates, weights, model):
        raise ValueError("in the study")

    (tmp_path / "s.yml").write_text(
        "study: s\nquestion: Q?\nscenario: x.yml\naxes: {lr: {a: {training.optimizer: sgd(0.1)}, b: {training.optimizer: sgd(0.2)}}}\n"
    )
    (tmp_path / "x.yml").write_text("topology: flat(2)\nmodel: softmax\ntiers: {global: {policy: fedavg, fold: broken_fold}}\n")
    with concurrent.futures.ThreadPoolExecutor() as threads:
        study = threads.submit(hcddl.study, tmp_path / "s.yml")
        others = [threads.submit(hcddl.simulate, SMALL) for _ in range(3)]
        with pytest.raises(ValueError, match="in the study"):
            study.result()
        assert len({run.result().summary.weight_digest for run in others}) == 1


def test_a_class_is_itself_whatever_its_name():
    def of(k):
        class Mine(Buffered):
            def __init__(self):
                super().__init__(k)

        return Mine

    one, four = of(1), of(4)
    fits = [hcddl.simulate(SMALL, policy=which).summary.client_fits for which in (one, four, one)]
    assert fits[0] == fits[2] < fits[1]


def test_a_policy_may_remember_what_it_likes(tmp_path):
    class Remembers(Buffered):
        def __init__(self):
            super().__init__(2)
            self.heard = {}
            self.last, self.seen, self.mean = collections.deque(maxlen=3), {(1, 2)}, np.zeros(2, np.float32)

        def on(self, event, server):
            for update in server.pending:
                self.heard[update.child] = self.heard.get(update.child, 0) + 1
                self.last.append(update.child)
                self.seen.add((update.child, server.version))
            return super().on(event, server)

    policy = Remembers()
    policy.heard, policy.last = {3: 1}, collections.deque([1, 2], 3)
    again = Remembers()
    again.load(policy.save())
    assert (again.heard, again.last, again.last.maxlen, again.seen) == ({3: 1}, policy.last, 3, {(1, 2)})
    assert again.mean.dtype == np.float32 and hcddl.simulate(SMALL, policy=Remembers).summary.reason

    class Cannot(Buffered):
        def __init__(self):
            super().__init__(2)
            self.thing = object()

    with pytest.raises(hcddl.ScenarioError, match="cannot be kept in a checkpoint"):
        hcddl.simulate(SMALL, policy=Cannot)


def test_a_robust_aggregator_covers_control_variates():
    @hcddl.fold(robust=True)
    def own_median(updates, weights, model):
        return np.median(updates, axis=0)

    def weights(aggregator):
        tiers = {"global": {"policy": "scaffold", "aggregator": aggregator}}
        run = hcddl.simulate({"topology": "flat(5)", "model": "softmax", "training": {"rounds": 4}, "tiers": tiers})
        return np.concatenate([w.ravel() for w in run.weights.values()])

    assert np.array_equal(weights("own_median"), weights("median"))


def test_a_fold_may_count_samples():
    @hcddl.fold(by_samples=True)
    def averaged(updates, weights, model):
        return np.average(updates, weights=weights, axis=0)

    uneven = {**SMALL, "partition": "dirichlet(0.3)", "training": {"rounds": 5, "local": {"steps": 3}}}
    runs = [
        hcddl.simulate(uneven, set={"tiers.global.policy": "fedavg", "tiers.global.fold": fold})
        for fold in ("averaged", "weighted", "mean")
    ]
    ours, built_in, other = (np.concatenate([w.ravel() for w in run.weights.values()]) for run in runs)
    assert np.abs(ours - built_in).max() < 1e-5 < np.abs(other - built_in).max()


def test_two_tensors_of_one_name_are_refused():
    class Twins(hcddl.Learner):
        tensors = [("w", [2]), ("w", [2])]

    with pytest.raises(hcddl.ScenarioError, match="two of its tensors"):
        hcddl.simulate({"topology": "flat(2)", "tiers": {"global": {"policy": "fedavg"}}}, learner=Twins)
