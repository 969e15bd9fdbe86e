"""Executes the `console` blocks of each page and compares the quoted outputs. README.md here has the notation."""

import difflib
import re

import pytest
from pages import DOCS, FENCE, PAGES, ROOT, name, read

COMMAND = re.compile(r"^\$ (?P<command>(?:.*\\\n)*.*)\n(?P<quoted>(?:(?!\$ ).*\n)*)", re.MULTILINE)
EXECUTED = [ROOT / "README.md", *(page for page in PAGES if DOCS in page.parents and "```console" in read(page))]


def squeeze(line):
    """Tables are padded to their widest cell, which can be a wall-clock time."""
    return " ".join(line.split())


def label(line):
    """A line without its numbers and digests, so that an update cannot swap one figure for another."""
    return squeeze(re.sub(r"\S*\d\S*|│", "", line))


def excerpt(quoted, printed):
    """For each quoted line, in order, the same printed line or the one with the closest label."""
    rest = printed
    for line in quoted:
        if line == "...":
            yield line
            continue
        key = squeeze if squeeze(line) in map(squeeze, rest) else label
        candidates = [key(candidate) for candidate in rest]
        closest = difflib.get_close_matches(key(line), candidates, n=1, cutoff=0.7)
        assert closest, f"the output has no line like {line!r}: edit the page"
        index = candidates.index(closest[0])
        yield rest[index]
        rest = rest[index + 1 :]


def requote(quoted, printed):
    """What the page should quote: the same lines if they are still true."""
    if not quoted:
        return []
    assert printed, "the command printed nothing: edit the page"
    current = list(excerpt(quoted, printed)) if "..." in quoted else printed
    return quoted if list(map(squeeze, current)) == list(map(squeeze, quoted)) else current


@pytest.mark.parametrize("page", EXECUTED, ids=name)
def test_page(page, shell, tmp_path, keep_current):
    if page == ROOT / "README.md":
        for link in list(tmp_path.iterdir()):
            link.unlink()
        (tmp_path / "scenarios").mkdir()
        assert read(page).count("```sh") == 1, "all of its commands after the installation are executed"

    def command(match):
        code = re.search(r"# exit code (\d+)$", match["command"])
        printed = shell(match["command"], int(code[1]) if code else 0)
        lines = requote(match["quoted"].splitlines(), [line.rstrip() for line in printed.strip("\n").splitlines()])
        return "\n".join([f"$ {match['command']}", *lines, ""])

    def block(match):
        if match["file"]:
            (tmp_path / match["file"]).write_text(match["body"], encoding="utf-8")
        if match["language"] != "console":
            return match[0]
        assert match["body"].startswith("$ "), "a console block starts with a command"
        return f"```console\n{COMMAND.sub(command, match['body'])}```"

    keep_current(page, FENCE.sub(block, read(page)))


def test_the_tutorial_and_every_how_to_are_executed():
    guides = [DOCS / "tutorial.md", *(DOCS / "how-to").glob("*.md")]
    assert len(guides) > 1
    assert [name(page) for page in guides if page not in EXECUTED] == []


def test_stale_quotes_are_noticed():
    printed = ["accuracy   0.96", "wall time  3 s", "bytes      12"]
    assert requote(["accuracy 0.96", "..."], printed) == ["accuracy 0.96", "..."]
    assert requote(["accuracy 0.97", "..."], printed) == ["accuracy   0.96", "..."]
    assert requote(["accuracy 0.96"], printed) == printed
    with pytest.raises(AssertionError, match="no line like"):
        requote(["bytes 12", "...", "accuracy 0.96"], printed)
    with pytest.raises(AssertionError, match="no line like"):
        requote(["│ epsilon 0.690 │", "..."], ["│ loss 0.6908 │"])
