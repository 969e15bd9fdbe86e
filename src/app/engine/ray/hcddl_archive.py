"""Sends files through Ray's object store. Each node unpacks them once, below a folder that stands for `/`.

Ray's `working_dir` would limit their size, and holds only one folder.
"""

from __future__ import annotations

import contextlib
import fcntl
import hashlib
import os
import shutil
import tempfile
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import ray

CHUNK_BYTES = 32 << 20


@dataclass
class Archive:
    """Each chunk is a list of paths with a piece of their contents, or with `None` for a folder."""

    key: str
    chunks: list[Any]


def walk(path: Path, excluded: frozenset[Path]) -> Iterator[Path]:
    """A file, or a folder and all below it. Links are followed unless they form a cycle."""
    if path.is_file():
        yield path
    elif path.is_dir() and (real := path.resolve()) not in excluded:
        yield path
        for child in sorted(path.iterdir()):
            if child.name not in (".git", "__pycache__"):
                yield from walk(child, excluded | {real})


def key_of(paths: Iterable[Path]) -> str:
    """Changes when a file does."""
    stamps = [(path, path.is_file() and (path.stat().st_size, path.stat().st_mtime_ns)) for path in paths]
    return hashlib.sha256(ascii(stamps).encode()).hexdigest()[:16]


def _pieces(paths: Iterable[Path]) -> Iterator[tuple[str, bytes | None]]:
    seen = set()
    for path in paths:
        # A path such as `studies/../data` needs `studies` to exist.
        yield from ((os.path.normpath(above.parent), None) for above in path.parents if above.name == "..")
        name = os.path.normpath(path)
        if path.is_dir():
            yield name, None
        elif name not in seen:
            seen.add(name)
            with path.open("rb") as file:
                yield name, file.read(CHUNK_BYTES)
                while piece := file.read(CHUNK_BYTES):
                    yield name, piece


def pack(paths: list[Path]) -> Archive:
    chunks, chunk, size = [], [], 0
    for name, piece in _pieces(paths):
        chunk.append((name, piece))
        size += len(piece or b"")
        if size >= CHUNK_BYTES:
            chunks.append(ray.put(chunk))
            chunk, size = [], 0
    return Archive(key_of(paths), [*chunks, ray.put(chunk)])


def _cache(session: str) -> Path:
    return Path(tempfile.gettempdir(), f"hcddl-{session}")


def unpack(archive: Archive, session: str) -> Path:
    """Returns the folder that holds the archive on this node."""
    root = _cache(session) / archive.key
    root.parent.mkdir(mode=0o700, exist_ok=True)
    if root.parent.lstat().st_uid != os.getuid():
        raise PermissionError(f"{root.parent} belongs to another user")
    with root.with_suffix(".lock").open("w") as lock:
        # Ray's nodes may lack hcddl's package, and with it its locks. This one only saves work.
        with contextlib.suppress(OSError):
            fcntl.flock(lock, fcntl.LOCK_EX)
        if not root.exists():
            partial = Path(tempfile.mkdtemp(".part", dir=root.parent))
            for chunk in archive.chunks:
                for name, piece in ray.get(chunk):
                    _append(partial / name.lstrip("/"), piece)
            try:
                partial.rename(root)
            except OSError:
                if not root.exists():
                    raise
    return root


def _append(path: Path, piece: bytes | None) -> None:
    (path if piece is None else path.parent).mkdir(parents=True, exist_ok=True)
    if piece is not None:
        with path.open("ab") as file:
            file.write(piece)


def remove_all(session: str) -> None:
    """Removes what `unpack` has written on this node."""
    shutil.rmtree(_cache(session), ignore_errors=True)
