"""Links and named files exist, and pages describe the present."""

import re

import pytest
from pages import PAGES, ROOT, name, prose

MONTHS = "January|February|March|April|May|June|July|August|September|October|November|December"
DIARY = re.compile(
    rf"\b(?:(?:{MONTHS}) \d+|20\d\d-\d\d-\d\d|[Ee]arlier|[Gg]oals?|(?=\d*[a-f])(?=[a-f]*\d)[0-9a-f]{{7}})\b"
)
# These pages are about releases, which are named by their commits.
VERSIONED = ("CHANGELOG.md", "docs/formats.md", "tests/compat/", "tests/interface/")


def anchors(page):
    headings = re.findall(r"^#+ (.*)", prose(page), re.MULTILINE)
    return {re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-") for heading in headings}


def resolves(page, link):
    path, _, anchor = link.partition("#")
    target = page.parent / path if path else page
    return target.exists() and (not anchor or anchor in anchors(target))


@pytest.mark.parametrize("page", PAGES, ids=name)
def test_links(page):
    links = re.findall(r"\]\((?!https?:)([^)]+)\)", re.sub(r"`[^`]*`", "", prose(page)))
    assert [link for link in links if not resolves(page, link)] == []


@pytest.mark.parametrize("page", [page for page in PAGES if not name(page).startswith(VERSIONED)], ids=name)
def test_pages_describe_the_present(page):
    assert DIARY.findall(prose(page)) == []
    paths = re.findall(r"[` ]((?:bench|crates|docs|examples|scenarios|scripts|src|tests)/[\w./-]*)[` ]", prose(page))
    assert [path for path in paths if not (ROOT / path).exists() and not (page.parent / path).exists()] == []


def test_code_blocks_are_closed():
    fences = {name(page): re.findall(r"^ *```", page.read_text("utf-8"), re.MULTILINE) for page in PAGES}
    assert [page for page, own in fences.items() if len(own) % 2] == []


def test_sources_name_pages_that_exist():
    folders = ["bench", "crates", "examples", "python/hcddl", "scenarios", "src"]
    files = [file for folder in folders for file in (ROOT / folder).rglob("*") if file.suffix in (".rs", ".py", ".yml")]
    named = {link for file in files for link in re.findall(r"\bdocs/[\w/-]+\.md(?:#[\w-]+)?", file.read_text("utf-8"))}
    assert named
    assert [link for link in named if not resolves(ROOT / "README.md", link)] == []


@pytest.mark.parametrize("source", ["src/profile.toml", "tests/api/barrier.rs"])
def test_the_page_on_tests_shows_the_tested_code(source):
    assert (ROOT / "crates/test" / source).read_text() in (ROOT / "docs/how-to/write-tests.md").read_text()
