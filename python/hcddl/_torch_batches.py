"""The batches of clients, as functions of the seed. They are read one at a time."""

from __future__ import annotations

import contextlib
import functools
import itertools
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from torch import Generator, default_generator
from torch.utils.data import ConcatDataset, DataLoader, RandomSampler, Subset, WeightedRandomSampler

from . import _abandon
from ._jobs import seed_of, seeded
from ._torch_data import CACHED_CLIENTS, PerClient, Settings, checked, dataset_of, is_per_client, shuffled

# A function that opens a dataset or loader, and the samples of one batch.
Place = tuple[Callable[[], Any], Sequence[int]]


def to_device(value: Any, device: Any) -> Any:
    if hasattr(value, "to"):
        return value.to(device)
    if isinstance(value, Mapping):
        return {key: to_device(item, device) for key, item in value.items()}
    if isinstance(value, (list, tuple)):
        return getattr(value, "_make", type(value))(to_device(item, device) for item in value)
    return value


@contextlib.contextmanager
def borrowed_generators(loader: Any) -> Iterator[list[Generator]]:
    """Those of a loader and its samplers, which get their states back afterwards."""
    owners = (loader, loader.sampler, loader.batch_sampler, getattr(loader.batch_sampler, "sampler", None))
    found = (getattr(owner, "generator", None) for owner in owners)
    saved = {one: one.get_state() for one in found if isinstance(one, Generator) and one is not default_generator}
    try:
        yield list(saved)
    finally:
        for generator, state in saved.items():
            generator.set_state(state)


def _epoch(loader: Any, epoch: int, *name: int | str, keeps_seed: bool = False) -> list[list[int]]:
    """The batches that a loader's sampler draws in an epoch. `keeps_seed` lets that of its generator count too."""
    seed = seed_of(epoch, *name)
    with seeded(seed), borrowed_generators(loader) as generators:
        if hasattr(loader.sampler, "set_epoch"):
            loader.sampler.set_epoch(epoch)
        for generator in generators:
            generator.manual_seed(seed_of(seed, generator.initial_seed()) if keeps_seed else seed)
        return [[int(index) for index in batch] for batch in loader.batch_sampler]


@dataclass
class Batches:
    """Batches that are read when they are iterated over."""

    places: list[Place]
    collate: Callable[[list[Any]], Any]
    device: Any

    @property
    def sizes(self) -> list[int]:
        return [len(indices) for _, indices in self.places]

    def __len__(self) -> int:
        return len(self.places)

    def __iter__(self) -> Iterator[Any]:
        for source, indices in self.places:
            _abandon.check()
            dataset = dataset_of(opened := source())
            read = getattr(dataset, "__getitems__", None)
            batch = self.collate_of(opened)(read(list(indices)) if read else [dataset[index] for index in indices])
            yield batch if self.device is None else to_device(batch, self.device)

    def collate_of(self, source: Any) -> Any:
        return source.collate_fn if isinstance(source, DataLoader) else self.collate


@dataclass(frozen=True)
class Shard:
    """The training data of a client."""

    samples: int
    batch: int
    batches_per_epoch: int
    has_loader: bool
    # Its loader drops its only, incomplete batch.
    is_idle: bool = False


class Data:
    """The training, test and validation data of all clients. The client after the last has the samples of all."""

    def __init__(
        self, train: Any, test: Any, settings: Settings, collate: Any, device: Any, validation: Any = None
    ) -> None:
        self.settings, self._collate, self.device = settings, collate, device
        self.imitates_loaders = self.keeps_first_draw = False
        self._train = PerClient(train, "data", settings)
        self._epochs: dict[tuple[int, int], list[list[int]]] = {}
        self.shards = [self._shard(client) for client in range(self._train.count)]
        self.sizes = [shard.samples for shard in self.shards]
        if 0 in self.sizes:
            raise ValueError(f"client {self.sizes.index(0)} has no training samples; use fewer clients or more data")
        self._held = self._held_out(test, "test"), self._held_out(validation, "validation")
        if test is not None and not self.held_out(None)[0]:
            raise ValueError("`test` has no samples")
        if validation is not None and not settings.sites and not self._held[True].get(None):
            raise ValueError("`validation`: expected one dataset with samples; join several with `ConcatDataset`")

    def _shard(self, client: int) -> Shard:
        source, settings = self.source(client), self.settings
        if not isinstance(source, DataLoader):
            size, batch = min(len(source), settings.shard_limit or len(source)), settings.batch_sizes[client]
            return Shard(size, batch, max(1, size // batch if settings.drop_last else -(-size // batch)), False)
        if settings.is_private or settings.shard_limit:
            key = "privacy" if settings.is_private else "shard_limit"
            raise ValueError(f"`training.{key}` chooses the samples, and so does a loader; pass its `dataset`")
        sizes = list(map(len, self._drawn(client, 0)))
        sampler: Any = source.sampler
        samples = len(sampler) if source.batch_size else sum(sizes)
        return Shard(samples, max(sizes, default=1), max(len(sizes), 1), True, not sizes)

    def imitate_loaders(self) -> None:
        """Gives the batches that stored runs had."""
        self.imitates_loaders = True
        self._epochs.clear()

    def source(self, client: int) -> Any:
        return self._train.get(client) if client < self._train.count else self._pooled

    @functools.cached_property
    def _pooled(self) -> DataLoader[Any]:
        dataset: Any = ConcatDataset([self.own_samples(client) for client in range(self._train.count)])
        collate = self._batches([]).collate_of(self.source(0))
        batch = self.shards[0].batch
        return DataLoader(dataset, batch, shuffle=True, collate_fn=collate, drop_last=len(dataset) > batch)

    def own_samples(self, client: int) -> Any:
        """A sampler or `training.shard_limit` may leave samples of the dataset out."""
        dataset = dataset_of(self.source(client))
        if client == len(self.shards) or len(dataset) == self.sizes[client]:
            return dataset
        sampler = None if self.keeps_first_draw else getattr(self.source(client), "sampler", None)
        if isinstance(sampler, RandomSampler) and len(sampler.data_source) == len(dataset):
            return dataset
        if isinstance(sampler, WeightedRandomSampler):
            # A weight of 0 may mark the samples of other clients.
            drawable = sampler.weights.nonzero().flatten()
            return dataset if len(drawable) == len(dataset) else Subset(dataset, drawable.tolist())
        if self.shards[client].has_loader:
            return Subset(dataset, sorted(set(itertools.chain(*self._drawn(client, 0)))))
        return Subset(dataset, range(self.sizes[client]))

    def _drawn(self, client: int, epoch: int) -> list[list[int]]:
        if (client, epoch) not in self._epochs:
            if len(self._epochs) == 2 * CACHED_CLIENTS:
                del self._epochs[next(iter(self._epochs))]
            self._epochs[client, epoch] = _epoch(
                self.source(client), epoch, self.settings.data_seed, client, keeps_seed=not self.imitates_loaders
            )
        return self._epochs[client, epoch]

    def _batches(self, places: list[Place]) -> Batches:
        return Batches(places, self._collate, self.device)

    def training(self, client: int, first: int, count: int) -> Batches:
        """Consecutive batches of a client's endless sequence of epochs."""
        source = functools.partial(self.source, client)
        steps = () if client < len(self.shards) and self.shards[client].is_idle else range(first, first + count)
        return self._batches([(source, self._indices(client, step)) for step in steps])

    def singly(self, client: int, indices: Sequence[int]) -> Batches:
        """A batch for each of these training samples."""
        source = functools.partial(self.source, client)
        return self._batches([(source, [index]) for index in indices])

    def _indices(self, client: int, step: int) -> Sequence[int]:
        shard = self.shards[client] if client < len(self.shards) else None
        epoch, place = divmod(step, shard.batches_per_epoch if shard else len(self._pooled))
        if shard is None or shard.has_loader:
            drawn = self._drawn(client, epoch)
            return drawn[place % len(drawn)]
        window = slice(place * shard.batch, (place + 1) * shard.batch)
        if not self.settings.shuffle:
            return range(shard.samples)[window]
        return list(shuffled(shard.samples, self.settings.data_seed, client, epoch)[window].tolist())

    def _held_out(self, given: Any, name: str) -> dict[int | None, list[Place]]:
        """The batches of each client, or the central ones under `None`."""
        if not is_per_client(given):
            return {} if given is None else {None: self._in_order(lambda: checked(given, f"`{name}`"), 0)}
        each = PerClient(given, name, self.settings)
        return {client: self._in_order(functools.partial(each.get, client), client) for client in range(each.count)}

    def _in_order(self, source: Callable[[], Any], client: int, limit: int | None = None) -> list[Place]:
        if isinstance(opened := source(), DataLoader):
            return [(source, batch) for batch in _epoch(opened, 0, self.settings.data_seed, "evaluation")]
        size, batch = limit or len(opened), self.shards[client].batch
        return [(source, range(size)[at : at + batch]) for at in range(0, size, batch)]

    def _places(self, client: int | None, on_validation: bool) -> list[Place]:
        held = self._held[on_validation]
        return list(itertools.chain(*held.values()) if client is None else held.get(client, ()))

    def held_out(self, client: int | None) -> tuple[int, int]:
        """The numbers of test and validation samples."""
        test, validation = (sum(len(batch) for _, batch in self._places(client, which)) for which in (False, True))
        return test, validation

    def evaluation(self, client: int | None, on_validation: bool = False) -> Batches:
        """The held-out data of all clients, or those of one. Where there are none, the training data."""
        places = self._places(client, on_validation)
        for one in () if places else range(len(self.shards)) if client is None else [client]:
            places += self._in_order(functools.partial(self.source, one), one, self.sizes[one])
        return self._batches(places)
