"""Converts between Python's data and the library's predictions."""

from __future__ import annotations

import os
import re
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import numpy as np
import pyarrow as pa  # type: ignore[import-untyped, unused-ignore]
import pyarrow.parquet  # type: ignore[import-untyped, unused-ignore]

from ._errors import HcddlError


def as_file(data: Any, folder: Path) -> Path:
    """The path that `data` names, or a file in `folder` that holds it, so that both take the same preprocessing."""
    if isinstance(data, (str, os.PathLike)):
        return Path(data)
    try:
        if isinstance(data, Mapping) or hasattr(data, "columns"):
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


def as_table(text: list[tuple[str, list[str]]], numbers: list[tuple[str, list[float]]]) -> pa.Table:
    columns = {name: pa.array(values) for name, values in [*text, *numbers]}
    # Integer classes stay comparable with the user's label column; `007` stays text.
    if all(re.fullmatch(r"probability_(0|-?[1-9][0-9]{0,17})", name) for name, _ in numbers):
        columns["prediction"] = columns["prediction"].cast(pa.int64())
    return pa.table(columns)
