"""Reads result tables so that users' labels stay the text that they wrote."""

from __future__ import annotations

import io
import re
from collections.abc import Iterable
from pathlib import Path
from typing import Any

import pyarrow as pa  # type: ignore[import-untyped]
import pyarrow.compute  # type: ignore[import-untyped]
import pyarrow.csv  # type: ignore[import-untyped]

_NAMES = ("node", "contributors", "trace_digest", "weight_digest")
# The apostrophe that keeps a spreadsheet from evaluating a cell.
_ESCAPED = r"^'([' ]*[-=+@\t\r])"
# A number as hcddl writes it: no leading or trailing zeros.
_NUMBER = re.compile(r"-?(0|[1-9]\d*)(\.(0|\d*[1-9]))?(e[-+]?\d+)?")


def has_labels(axis: dict[str, Any]) -> bool:
    """Whether the levels of a study's axis are labels, as opposed to numeric or boolean values of a scenario key."""
    levels = [level for level in axis["levels"] if level not in ("true", "false", "null")]
    return any("." not in axis["name"] or not _NUMBER.fullmatch(level) for level in levels)


def read_csv(path: Path | io.BytesIO, text: Iterable[str]) -> pa.Table:
    """Reads a CSV file; the columns in `text` are strings whatever they look like."""
    types = {prefix + name: pa.string() for name in (*_NAMES, *text) for prefix in ("", "'")}
    table = pa.csv.read_csv(path, convert_options=pa.csv.ConvertOptions(column_types=types))
    columns = [
        pa.compute.replace_substring_regex(column, _ESCAPED, r"\1") if column.type == pa.string() else column
        for column in table.columns
    ]
    return pa.table(columns, names=[re.sub(_ESCAPED, r"\1", name) for name in table.column_names])
