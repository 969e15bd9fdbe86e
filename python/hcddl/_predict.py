"""Converts between Python's data and the library's predictions."""

from __future__ import annotations

import json
import os
import re
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import numpy as np
import pyarrow as pa  # type: ignore[import-untyped, unused-ignore]
import pyarrow.parquet  # type: ignore[import-untyped, unused-ignore]

from ._errors import HcddlError


def reads_documents(model: Path) -> bool:
    """Whether a model file describes a pretrained text model. The library reports a file that cannot be read."""
    try:
        with model.open("rb") as file:
            header = json.loads(file.read(min(int.from_bytes(file.read(8), "little"), model.stat().st_size)))
        return "documents" in json.loads(header["__metadata__"]["hcddl"])["signature"]["preprocessing"]
    except (OSError, ValueError, KeyError, TypeError):
        return False


def as_file(data: Any, folder: Path, documents: bool = False) -> Path:
    """The path that `data` names, or a file in `folder` that holds it, so that both take the same preprocessing."""
    if isinstance(data, (str, os.PathLike)):
        return Path(data)
    try:
        is_table = isinstance(data, Mapping) or hasattr(data, "columns")
        if documents:
            # `messages` takes a text too, whatever the run's text field is called.
            items = pa.table(data).to_pylist() if is_table else data
            records = (item if isinstance(item, Mapping) else {"messages": item} for item in items)
            path = folder / "input.jsonl"
            path.write_text("\n".join(json.dumps(record, default=str) for record in records), encoding="utf-8")
        elif is_table:
            path = folder / "input.parquet"
            pa.parquet.write_table(pa.table(data), path)
        elif all(isinstance(item, str) for item in data):
            if any(not item.strip() or "\n" in item or "\r" in item for item in data):
                raise ValueError("each text must be one line that is not blank")
            path = folder / "input.txt"
            path.write_text("\n".join(data), encoding="utf-8")
        else:
            path = folder / "input.npy"
            np.save(path, np.asarray(data), allow_pickle=False)
    except (TypeError, ValueError) as error:
        raise HcddlError(f"data: {error}; give a path, a table, a list of texts or an array of numbers") from error
    return path


def as_table(
    text: list[tuple[str, list[str]]],
    numbers: list[tuple[str, list[float]]],
    identifiers: list[tuple[str, list[str]]],
    scores: str,
) -> pa.Table:
    columns = {name: pa.array(values) for name, values in [*text, *numbers, *identifiers]}
    # Integer classes stay comparable with the user's label column; `007` stays text.
    if numbers and all(re.fullmatch(r"probability_(0|-?[1-9][0-9]{0,17})", name) for name, _ in numbers):
        columns["prediction"] = columns["prediction"].cast(pa.int64())
    return pa.table(columns, metadata=None if scores == "null" else {"scores": scores})
