"""Packs this package and the user's requirements for the hosts of a deployment."""

from __future__ import annotations

import codecs
import hashlib
import importlib.metadata
import io
import platform
import re
import sys
import tarfile
import zipfile
from collections.abc import Callable, Iterator
from pathlib import Path

from . import _hcddl
from ._errors import HcddlError

PACKAGE = Path(__file__).absolute().parent
Contents = dict[str, bytes]


def archive(folder: Path, contents: Callable[[], Contents]) -> Path | None:
    """A tar file that is named by its content, and written once for each `folder`. `None` if it would be empty."""
    if not folder.exists():
        files, buffer = contents(), io.BytesIO()
        with tarfile.open(fileobj=buffer, mode="w", format=tarfile.GNU_FORMAT) as tar:
            for name, content in sorted(files.items()):
                entry = tarfile.TarInfo(name)
                entry.size = len(content)
                tar.addfile(entry, io.BytesIO(content))
        folder.mkdir()
        if files:
            (folder / f"{hashlib.sha256(buffer.getbuffer()).hexdigest()[:32]}.tar").write_bytes(buffer.getbuffer())
    return next(folder.iterdir(), None)


def wheels(given: list[str], architecture: str) -> list[Path]:
    """The wheels among these files and folders that fit an architecture."""
    found: list[Path] = []
    for path in map(Path, given):
        listed = sorted(path.glob("*.whl")) if path.is_dir() else [path]
        if not listed or not all(wheel.suffix == ".whl" and zipfile.is_zipfile(wheel) for wheel in listed):
            raise HcddlError(f"--wheel {path}: expected a complete .whl file, or a folder of them")
        found += listed
    return [wheel for wheel in found if _fits(wheel, architecture)]


def _fits(wheel: Path, architecture: str) -> bool:
    tag = wheel.stem.rpartition("-")[2]
    return tag == "any" or ("linux" in tag and f"_{architecture}" in tag)


def package(architecture: str, given: list[Path], origin: str | None) -> Contents:
    """hcddl without its device programs: from a given wheel, this installation, or a wheel beside the installed one."""
    prefix = f"hcddl-{_hcddl.version()}-"
    if own := [wheel for wheel in given if wheel.name.startswith("hcddl-")]:
        if matching := [wheel for wheel in own if wheel.name.startswith(prefix)]:
            return _unzip(matching[0])
        raise HcddlError(f"--wheel {own[0]}: the controller is hcddl {_hcddl.version()}; pass a wheel of that version")
    if sys.platform == "linux" and _own_architecture() == architecture:
        paths = [*PACKAGE.rglob("*.py"), *PACKAGE.glob("*.so"), *PACKAGE.with_suffix(".libs").glob("*")]
        return {str(path.relative_to(PACKAGE.parent)): path.read_bytes() for path in paths}
    if origin and origin.endswith(".whl"):
        for wheel in sorted(Path(origin).parent.glob(f"{prefix}*.whl")):
            # Other users can write into a folder such as /tmp.
            if _fits(wheel, architecture) and wheel.stat().st_uid == PACKAGE.stat().st_uid:
                return _unzip(wheel)
    return {}


def _own_architecture() -> str:
    machine = platform.machine().removesuffix("l")
    return (
        machine
        if sys.maxsize > 2**32
        else {"aarch64": "armv7", "armv8": "armv7", "x86_64": "i686"}.get(machine, machine)
    )


def _unzip(wheel: Path) -> Contents:
    try:
        with zipfile.ZipFile(wheel) as packed:
            wanted = re.compile(r"hcddl(\.libs)?(?!/devices/)(/\w[^/]*)+")
            return {name: packed.read(name) for name in filter(wanted.fullmatch, packed.namelist())}
    except zipfile.BadZipFile as error:
        raise HcddlError(f"`{wheel}` is damaged ({error}); copy it again") from error


def requirements(file: str | None, given: list[Path]) -> Contents:
    """The lists that pip installs in turn, the files that they include, and the wheels that it may use."""
    contents = {wheel.name: wheel.read_bytes() for wheel in given if not wheel.name.startswith("hcddl-")}
    if file is None:
        if contents:
            raise HcddlError(f"--wheel: `{min(contents)}` is installed only if --requirements lists it")
        return {}
    extras: set[str] = set()
    first = _rewrite([Path(file)], contents, extras)
    dependencies = "".join(f"{line}\n" for line in _dependencies(extras))
    # pip refuses a list in which only some lines have hashes.
    has_hashes = any(b"--hash" in text for name, text in contents.items() if name.endswith(".txt"))
    lists = [f"-r {first}\n", dependencies] if has_hashes else [f"-r {first}\n{dependencies}"]
    return contents | {f"requirements-{index}.txt": text.encode() for index, text in enumerate(lists)}


def _rewrite(chain: list[Path], contents: Contents, extras: set[str]) -> str:
    """Adds the last file of a chain of includes to `contents`, and returns its name there."""
    path, lines = chain[-1], []
    for number, line in _lines(path):
        if include := re.fullmatch(r"(--requirement|--constraint|-r|-c)[\s=]*(?!.*://)(.+)", line):
            other = path.parent / include[2].strip("'\"")
            if other.resolve() in map(Path.resolve, chain):
                raise HcddlError(f"{path}:{number}: `{line}` includes itself; remove the line")
            lines.append(f"{include[1]} {_rewrite([*chain, other], contents, extras)}")
        elif own := re.match(r"(?i)hcddl\s*(?:\[(.*?)\])?\s*($|[=<>~!;]|@\s*file:)", line):
            # It is shipped. A package of this name in an index would be somebody else's.
            extras.update(re.findall(r"[\w-]+", own[1] or ""))
        elif re.match(r"((-e|--editable|-f|--find-links)[\s=]*)?\.", line):
            raise HcddlError(
                f"{path}:{number}: `{line}` is not on the hosts; list the package by name, and pass --wheel"
            )
        else:
            lines.append(line)
    name = f"list-{len(contents)}.txt"
    contents[name] = "\n".join(lines).encode()
    return name


def _lines(path: Path) -> Iterator[tuple[int, str]]:
    """The numbered lines of a requirements file, joined at backslashes and without comments."""
    try:
        data = path.read_bytes()
        text = data.decode("utf-16" if data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)) else "utf-8-sig")
    except (OSError, UnicodeError) as error:
        raise HcddlError(
            f"--requirements: cannot read `{path}`: {getattr(error, 'strerror', 'save it as UTF-8')}"
        ) from error
    joined = ""
    for number, line in enumerate([*text.splitlines(), ""], 1):
        joined += re.sub(r"(^|\s)#.*", "", line)
        if joined.endswith("\\"):
            joined = joined[:-1]
        elif joined.strip():
            yield number, joined.strip()
            joined = ""


def _dependencies(extras: set[str]) -> Iterator[str]:
    """What hcddl itself requires with these extras."""
    try:
        declared = importlib.metadata.requires("hcddl") or []
    except importlib.metadata.PackageNotFoundError:
        declared = ["numpy", "pyarrow"]
    unknown = set(extras)
    for line in declared:
        extra = re.search(r"(;|\band)\s*extra\s*==\s*['\"](.+?)['\"]", line)
        if extra is None:
            yield line
        elif extra[2] in extras:
            unknown.discard(extra[2])
            yield line.replace(extra[0], "").strip()
    if unknown:
        raise HcddlError(f"--requirements: hcddl has no extra `{min(unknown)}`; list its packages by name")
