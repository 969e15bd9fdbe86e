"""Print the licences of the code and data that a release contains."""

from __future__ import annotations

import json
import re
import subprocess
from collections import defaultdict
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
NOTICE = re.compile(r"(.*[-.])?(LICEN[CS]E|COPYING|COPYRIGHT|NOTICE)([-.].*)?")
TARGETS = ["x86_64-unknown-linux-musl", "aarch64-unknown-linux-musl", "armv7-unknown-linux-gnueabihf"]


def cargo(*arguments: str) -> str:
    """Return the output of a cargo command."""
    return subprocess.check_output(["cargo", *arguments, "--locked"], cwd=ROOT, text=True)


def linked_crates() -> set[tuple[str, ...]]:
    """Return the name and version of each crate in the program or the Python module."""
    targets = [f"--target={target}" for target in TARGETS]
    tree = cargo("tree", "--package=hcddl-python", "--edges=normal,no-proc-macro", "--prefix=none", *targets)
    return {tuple(line.split()[:2]) for line in tree.splitlines()}


def notices(folder: Path) -> list[Path]:
    """Find licence files at any depth, since crates bundle C libraries and scripts."""
    return sorted(path for path in folder.rglob("*") if NOTICE.fullmatch(path.name) and path.is_file())


def main() -> None:
    """List the crates, then print each distinct text once."""
    import ziglang  # type: ignore[import-not-found]

    linked = linked_crates()
    files = [
        ("the digits dataset", ROOT / "crates/data/assets/README.md"),
        ("musl", Path(ziglang.__file__).parent / "lib/libc/musl/COPYRIGHT"),
    ]
    for crate in json.loads(cargo("metadata", "--format-version=1"))["packages"]:
        folder = Path(crate["manifest_path"]).parent
        if (crate["name"], f"v{crate['version']}") in linked and folder != ROOT:
            print(crate["name"], crate["version"], f"({crate['license']})", crate["repository"] or "")
            files += [(f"{crate['name']}/{path.relative_to(folder)}", path) for path in notices(folder)]
    owners: dict[str, list[str]] = defaultdict(list)
    for owner, path in files:
        owners[path.read_text(encoding="utf-8", errors="replace").strip()].append(owner)
    for text, names in owners.items():
        print("", "=" * 80, *names, "", text, sep="\n")


if __name__ == "__main__":
    main()
