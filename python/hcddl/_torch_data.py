"""The forms in which users give their data: one dataset to partition, one for each client, or the folders of sites."""

from __future__ import annotations

import functools
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray
from torch import Tensor
from torch.utils.data import DataLoader, IterableDataset, RandomSampler, SequentialSampler, Subset

from ._jobs import seed_of, seeded

# Memory must not grow with the number of clients.
CACHED_CLIENTS = 8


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
    sites: list[Path]


def _is_dataset(value: Any) -> bool:
    is_indexed = hasattr(value, "__len__") and hasattr(value, "__getitem__")
    return is_indexed and not isinstance(value, (str, bytes, tuple, Mapping, IterableDataset))


def checked(dataset: Any, place: str) -> Any:
    if isinstance(dataset, DataLoader):
        checked(dataset.dataset, f"the loader of {place}")
        if dataset.batch_sampler is None:
            raise TypeError(f"{place}: the loader makes no batches; give it a `batch_size` or a `batch_sampler`")
        return dataset
    if _is_dataset(dataset):
        return dataset
    remedies = {Mapping: "pass one split", tuple: "wrap tensors in a `TensorDataset`"}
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
    """A list of datasets or loaders, or a function of the client id."""

    def __init__(self, source: Any, place: str, settings: Settings) -> None:
        self.count = len(settings.batch_sizes)
        if not callable(source) and len(source) != self.count:
            raise ValueError(f"`{place}` has {len(source)} datasets, but the topology has {self.count} clients")
        self._source, self._place, self._seed = source, place, settings.data_seed
        self._cache: dict[int, Any] = {}

    def get(self, client: int) -> Any:
        if client not in self._cache:
            if len(self._cache) == CACHED_CLIENTS:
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


@functools.lru_cache(CACHED_CLIENTS)
def shuffled(size: int, *name: int | str) -> NDArray[np.int64]:
    return np.random.default_rng(seed_of(*name)).permutation(size)


def hold_out(shards: list[list[int]], fraction: float, seed: int) -> tuple[list[list[int]], list[list[int]]]:
    """Splits each shard into training and test samples."""
    if not 0 < fraction < 1:
        raise ValueError(f"`partition.test_share`: expected a number above 0 and below 1, found {fraction}")
    train, test = [], []
    for client, shard in enumerate(shards):
        order, kept = shuffled(len(shard), seed, "test", client), int((1 - fraction) * len(shard) + 1e-9)
        train.append([shard[place] for place in sorted(order[:kept])])
        test.append([shard[place] for place in sorted(order[kept:])])
    return train, test


def dataset_of(source: Any) -> Any:
    return source.dataset if isinstance(source, DataLoader) else source


def subsets(source: Any, shards: list[list[int]], *, for_training: bool) -> list[Any]:
    """A dataset for each shard, or a loader like the given one."""
    parts: list[Any] = [Subset(dataset_of(source), shard) for shard in shards]
    if not isinstance(source, DataLoader):
        return parts
    if source.batch_size is None or type(source.sampler) not in (RandomSampler, SequentialSampler):
        raise ValueError("`data`: a loader with a sampler cannot be partitioned; pass one loader for each client")
    shuffles = for_training and isinstance(source.sampler, RandomSampler)
    options: dict[str, Any] = {"collate_fn": source.collate_fn, "drop_last": for_training and source.drop_last}
    return [DataLoader(part, source.batch_size, shuffles and len(part) > 0, **options) for part in parts]


def of_sites(read: Callable[[Path], Any], settings: Settings) -> tuple[list[Any], list[Any], list[Any] | None]:
    """The training, test and validation data of each site."""
    sites: list[list[Any]] = []
    for folder in settings.sites:
        with seeded(seed_of(settings.data_seed, "site", folder.name)):
            splits = read(folder)
        if not isinstance(splits, (tuple, list)) or len(splits) not in (2, 3):
            expected = "(training, test) or (training, test, validation)"
            raise TypeError(f"`sites`: expected {expected} for `{folder}`, found {type(splits).__name__}")
        sites.append([*(checked(split, f"site `{folder.name}`") for split in splits), []])
    train, test, validation = ([site[split] for site in sites] for split in range(3))
    return train, test, validation if any(map(len, validation)) else None
