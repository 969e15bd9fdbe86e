"""The datasets of clients, read one batch at a time."""

from __future__ import annotations

import functools
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray
from torch import Tensor
from torch.utils.data import DataLoader, IterableDataset, Subset

from ._jobs import seed_of, seeded

# Memory must not grow with the number of clients.
_CACHED_CLIENTS = 8


@dataclass(frozen=True)
class Settings:
    """What the scenario says; see `python/src/learner/datasets.rs`."""

    batch_sizes: list[int]
    shuffle: bool
    drop_last: bool
    shard_limit: int | None
    partition: str
    test_fraction: float | None
    init_from: Path | None
    init_seed: int
    data_seed: int
    lr: float
    is_plain_sgd: bool
    is_private: bool


def _is_dataset(value: Any) -> bool:
    is_indexed = hasattr(value, "__len__") and hasattr(value, "__getitem__")
    return is_indexed and not isinstance(value, (str, bytes, tuple, Mapping, IterableDataset))


def checked(dataset: Any, place: str) -> Any:
    if _is_dataset(dataset):
        return dataset
    remedies = {DataLoader: "pass its `dataset`", Mapping: "pass one split", tuple: "wrap tensors in a `TensorDataset`"}
    remedy = "".join(f"; {text}" for kind, text in remedies.items() if isinstance(dataset, kind))
    raise TypeError(f"{place}: expected a dataset with a length and indexing, found {type(dataset).__name__}{remedy}")


def is_per_client(data: Any) -> bool:
    if isinstance(data, (list, tuple)) and data:
        first = data[0]
        is_numbers = isinstance(first, list) and any(isinstance(item, (int, float)) for item in first[:2])
        is_sample = is_numbers or isinstance(first, (Tensor, np.ndarray))
        return not is_sample and (_is_dataset(first) or isinstance(first, (DataLoader, IterableDataset)))
    return callable(data) and not _is_dataset(data)


class PerClient:
    """A list of datasets, or a function of the client id."""

    def __init__(self, source: Any, place: str, settings: Settings) -> None:
        self.count = len(settings.batch_sizes)
        if not callable(source) and len(source) != self.count:
            raise ValueError(f"`{place}` has {len(source)} datasets, but the topology has {self.count} clients")
        self._source, self._place, self._seed = source, place, settings.data_seed
        self._cache: dict[int, Any] = {}

    def get(self, client: int) -> Any:
        if client not in self._cache:
            if len(self._cache) == _CACHED_CLIENTS:
                del self._cache[next(iter(self._cache))]
            # The same seed for `data` and `test`, so that both see the same random split.
            with seeded(seed_of(self._seed, "dataset", client)):
                dataset = self._source(client) if callable(self._source) else self._source[client]
            self._cache[client] = checked(dataset, f"`{self._place}` of client {client}")
        return self._cache[client]


def class_labels(dataset: Any, labels: Any) -> list[int] | None:
    """The class of each sample, numbered from 0; `None` if the samples have none."""
    if isinstance(labels, str) and hasattr(dataset, "column_names"):
        labels = list(dataset.with_format(None)[labels])
    elif isinstance(labels, str):
        labels = [dataset[index][labels] for index in range(len(dataset))]
    elif labels is None:
        first = dataset[0]
        if not isinstance(first, (tuple, list)) or len(first) != 2 or not _are_classes(np.asarray([first[1]])):
            return None
        is_stored = hasattr(dataset, "targets") and not getattr(dataset, "target_transform", None)
        labels = dataset.targets if is_stored else [dataset[index][1] for index in range(len(dataset))]
    values = np.asarray(labels)
    if not _are_classes(values) or len(values) != len(dataset):
        raise ValueError(f"`labels`: expected {len(dataset)} integers or strings, found {values.dtype} {values.shape}")
    classes, numbers = np.unique(values, return_inverse=True)
    if len(classes) >= 2**16:
        raise ValueError(f"`labels`: expected at most 65535 classes, found {len(classes)}")
    return [int(number) for number in numbers]


def _are_classes(values: NDArray[Any]) -> bool:
    return values.ndim == 1 and values.dtype.kind in "biuUS"


@functools.lru_cache(_CACHED_CLIENTS)
def _order(size: int, *name: int | str) -> NDArray[np.int64]:
    return np.random.default_rng(seed_of(*name)).permutation(size)


def hold_out(shards: list[list[int]], fraction: float, seed: int) -> tuple[list[list[int]], list[list[int]]]:
    """Splits each shard into training and test samples."""
    if not 0 < fraction < 1:
        raise ValueError(f"`partition.test_share`: expected a number above 0 and below 1, found {fraction}")
    train, test = [], []
    for client, shard in enumerate(shards):
        order, kept = _order(len(shard), seed, "test", client), int((1 - fraction) * len(shard) + 1e-9)
        train.append([shard[place] for place in sorted(order[:kept])])
        test.append([shard[place] for place in sorted(order[kept:])])
    return train, test


def subsets(dataset: Any, shards: list[list[int]]) -> list[Any]:
    return [Subset(dataset, shard) for shard in shards]


def _to_device(value: Any, device: Any) -> Any:
    if hasattr(value, "to"):
        return value.to(device)
    if isinstance(value, Mapping):
        return {key: _to_device(item, device) for key, item in value.items()}
    if isinstance(value, (list, tuple)):
        return getattr(value, "_make", type(value))(_to_device(item, device) for item in value)
    return value


@dataclass
class Batches:
    """Batches that are read when they are iterated over, as from a `DataLoader`."""

    places: list[tuple[Callable[[], Any], Sequence[int]]]
    collate: Callable[[list[Any]], Any]
    device: Any

    @property
    def sizes(self) -> list[int]:
        return [len(indices) for _, indices in self.places]

    def __len__(self) -> int:
        return len(self.places)

    def __iter__(self) -> Iterator[Any]:
        for source, indices in self.places:
            dataset = source()
            read = getattr(dataset, "__getitems__", None)
            batch = self.collate(read(list(indices)) if read else [dataset[index] for index in indices])
            yield batch if self.device is None else _to_device(batch, self.device)


class Data:
    """The training and test data of all clients."""

    def __init__(
        self, train: Any, test: Any, settings: Settings, collate: Any, device: Any, validation: Any = None
    ) -> None:
        self._settings, self._collate, self._device = settings, collate, device
        self._train = PerClient(train, "data", settings)
        lengths = [len(self._train.get(client)) for client in range(self._train.count)]
        self.sizes = [min(length, settings.shard_limit or length) for length in lengths]
        if 0 in self.sizes:
            raise ValueError(f"client {self.sizes.index(0)} has no training samples; use fewer clients or more data")
        self._central, self._test, self._test_sizes = None, self._train, self.sizes
        if is_per_client(test):
            self._test = PerClient(test, "test", settings)
            self._test_sizes = [len(self._test.get(client)) for client in range(self._test.count)]
        elif test is not None:
            self._central = checked(test, "`test`")
        if not self.evaluation(None):
            raise ValueError("`test` has no samples")
        if validation is not None and (is_per_client(validation) or not len(checked(validation, "`validation`"))):
            raise ValueError("`validation`: expected one dataset with samples; join several with `ConcatDataset`")
        self._validation = validation

    def training(self, client: int, first: int, count: int) -> Batches:
        """Consecutive batches of a client's endless sequence of epochs."""
        source = functools.partial(self._train.get, client)
        steps = range(first, first + count)
        return Batches([(source, self._indices(client, step)) for step in steps], self._collate, self._device)

    def singly(self, client: int, indices: Sequence[int]) -> Batches:
        """A batch for each of these training samples."""
        source = functools.partial(self._train.get, client)
        return Batches([(source, [index]) for index in indices], self._collate, self._device)

    def _indices(self, client: int, step: int) -> Sequence[int]:
        settings = self._settings
        size, batch = self.sizes[client], settings.batch_sizes[client]
        epoch, place = divmod(step, max(1, size // batch if settings.drop_last else -(-size // batch)))
        window = slice(place * batch, (place + 1) * batch)
        if not settings.shuffle:
            return range(size)[window]
        return list(_order(size, settings.data_seed, client, epoch)[window].tolist())

    def evaluation(self, client: int | None) -> Batches:
        """The test data of all clients, or those of one. A client without any is evaluated on its training data."""
        sources: list[tuple[Callable[[], Any], int]]
        if client is None and self._central is not None:
            sources = [(lambda: self._central, len(self._central))]
        elif client is None:
            sources = [(functools.partial(self._test.get, one), size) for one, size in enumerate(self._test_sizes)]
        else:
            owner = self._test if self._test_sizes[client] else self._train
            sources = [(functools.partial(owner.get, client), self._test_sizes[client] or self.sizes[client])]
        return self._batches(sources, self._settings.batch_sizes[client or 0])

    def validation(self) -> Batches:
        return self._batches([(lambda: self._validation, len(self._validation))], self._settings.batch_sizes[0])

    def _batches(self, sources: list[tuple[Callable[[], Any], int]], batch: int) -> Batches:
        return Batches(
            [(source, range(size)[at : at + batch]) for source, size in sources for at in range(0, size, batch)],
            self._collate,
            self._device,
        )
