"""The repository's Markdown pages, and the parts of them that the tests read."""

import re
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
DOCS = ROOT / "docs"
FENCE = re.compile(
    r"^```(?P<language>\w*)(?: title=\"(?P<file>[^\"]+)\")?\n(?P<body>.*?)^```$", re.MULTILINE | re.DOTALL
)
UPDATE = "if the change is intended, run `python -m pytest tests/manual --update` and read the diff"

FOLDERS = ["bench", "crates", "docs", "python", "tests"]
NESTED = [page for folder in FOLDERS for page in (ROOT / folder).rglob("*.md")]
PAGES = sorted([*ROOT.glob("*.md"), *(page for page in NESTED if "/." not in str(page.relative_to(ROOT)))])


def name(page):
    return page.relative_to(ROOT).as_posix()


def read(page):
    return page.read_text(encoding="utf-8")


def prose(page):
    return FENCE.sub("", read(page))
