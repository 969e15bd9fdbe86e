"""What a training loop of the user's receives, and how its steps are counted."""

from __future__ import annotations

import collections
import contextlib
import copy
import functools
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import Any

import torch
from torch import Tensor
from torch.optim.optimizer import register_optimizer_step_post_hook
from torch.utils.data import DataLoader, SequentialSampler
from torch.utils.hooks import unserializable_hook

from . import _abandon
from ._torch_batches import Batches, Data, Place, borrowed_generators, to_device
from ._torch_data import dataset_of

_WITHOUT_WORKERS = {
    "num_workers": 0,
    "prefetch_factor": None,
    "persistent_workers": False,
    "timeout": 0,
}


class _Samples:
    """The samples of some batches as a dataset, which opens those of their clients only when it is read."""

    def __init__(self, places: list[Place]) -> None:
        self._places = places

    @functools.cached_property
    def _samples(self) -> list[tuple[Callable[[], Any], int]]:
        return [(source, index) for source, indices in self._places for index in indices]

    def __len__(self) -> int:
        return len(self._samples)

    def __getitem__(self, place: int) -> Any:
        source, index = self._samples[place]
        return dataset_of(source())[index]


class Loader(DataLoader[Any]):
    """A `DataLoader` whose batches come from a function of the number of the pass."""

    def __init__(self, of_pass: Callable[[int], Batches], dataset: Any = None, **options: Any) -> None:
        first = of_pass(0)
        samples: Any = _Samples(first.places) if dataset is None else dataset
        options.setdefault("batch_size", max(first.sizes))
        super().__init__(samples, collate_fn=first.collate_of(first.places[0][0]()), **options)
        self._of_pass, self.sizes, self.passes = of_pass, first.sizes, 0

    def __len__(self) -> int:
        return len(self.sizes)

    def __iter__(self) -> Any:
        self.passes += 1
        return iter(self._of_pass(self.passes - 1))


def of_job(data: Data, client: int, first: int, count: int) -> Loader:
    """Each pass takes the client's next `count` batches."""
    source, samples, batch = data.source(client), data.own_samples(client), data.shards[client % len(data.shards)].batch
    if data.imitates_loaders:
        return Loader(lambda _: data.training(client, first, count), samples, batch_size=batch)
    shuffles, drops = data.settings.shuffle, data.settings.drop_last and len(samples) >= batch
    if isinstance(source, DataLoader):
        batch = source.batch_size or batch
        shuffles, drops = not isinstance(source.sampler, SequentialSampler), source.drop_last
    options = {"batch_size": batch, "shuffle": shuffles, "drop_last": drops}
    return Loader(lambda number: data.training(client, first + number * count, count), samples, **options)


@dataclass
class Position:
    """Where a client's loader stands between jobs.

    Attributes:
        generators: The states of the loader's own generators.
    """

    batch: int
    generators: list[bytes] = field(default_factory=list)


@contextlib.contextmanager
def loader_at(data: Data, client: int, position: Position, count: int) -> Iterator[DataLoader[Any]]:
    """The loader of a job, which advances the position. For one epoch of the user's loader it is a copy of that."""
    source = data.source(client)
    # Opacus samples from `loader.dataset`, which must not have other clients' samples.
    is_whole = isinstance(source, DataLoader) and len(source) == count and data.own_samples(client) is source.dataset
    if len(source) and (data.imitates_loaders or not is_whole):
        yield (loader := of_job(data, client, position.batch, count))
        position.batch += count * max(1, loader.passes)
        return
    own = copy.copy(source)
    own.multiprocessing_context = None
    vars(own).update(_WITHOUT_WORKERS)
    if (device := data.device) is not None:
        own.collate_fn = lambda samples: to_device(source.collate_fn(samples), device)
    if hasattr(own.sampler, "set_epoch"):
        own.sampler.set_epoch(position.batch // count)
    with borrowed_generators(own) as generators:
        for generator, state in zip(generators, position.generators, strict=False):
            generator.set_state(torch.frombuffer(bytearray(state), dtype=torch.uint8))
        yield own
        position.generators = [generator.get_state().numpy().tobytes() for generator in generators]
    position.batch += count


@contextlib.contextmanager
def counting_steps(parameters: list[Tensor]) -> Iterator[Callable[[], int | None]]:
    """Counts the steps of the busiest optimiser, or without one the gradients."""
    steps: collections.Counter[Any] = collections.Counter()
    gradients: collections.Counter[int] = collections.Counter()

    def after_step(optimizer: Any, *_: Any) -> None:
        _abandon.check()
        # A loop may create its optimiser anew in each epoch.
        steps[type(optimizer), tuple(map(id, optimizer.param_groups[0]["params"][:1]))] += 1

    with register_optimizer_step_post_hook(after_step), contextlib.ExitStack() as hooks:
        for end in (0, -1):
            hook = unserializable_hook(lambda _, end=end: gradients.update([end]))  # type: ignore[no-untyped-call]
            hooks.enter_context(parameters[end].register_hook(hook))  # type: ignore[no-untyped-call]
        yield lambda: max((steps or gradients).values(), default=None)
