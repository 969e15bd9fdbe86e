"""The reference pages that are generated from the program."""

import json
import re
import shlex

from pages import DOCS, ROOT, read

NOTICE = "<!-- Generated: `python -m pytest tests/manual --update` rewrites this page. -->"


def commands(shell, command):
    text = shell(f"{command} --help")
    yield f"## {command}\n\n```text\n" + "\n".join(line.rstrip() for line in text.splitlines()) + "\n```"
    for subcommand in re.findall(r"^  ([a-z][a-z-]*) {2,}\S", text, re.MULTILINE):
        if subcommand != "help":
            yield from commands(shell, f"{command} {subcommand}")


def test_commands(shell, keep_current):
    sections = list(commands(shell, "hcddl"))
    assert any(section.startswith("## hcddl deploy run\n") for section in sections)
    head = ["# Commands", NOTICE, "This is the `--help` of every command."]
    keep_current(DOCS / "commands.md", "\n\n".join(head + sections) + "\n")


def component(listed):
    entry = listed | listed["standard"]
    others = [f"`{option}`" for option in entry["options"] if f"{option}:" not in entry["example"]]
    options = f"`{entry['example']}`" + (f"; also {', '.join(others)}" if others else "")
    cells = [f"`{entry['name']}`", entry["summary"], options]
    return "| " + " | ".join(cell.replace("|", "\\|") for cell in cells) + " |"


def test_algorithms(shell, keep_current):
    parts = [
        "# Algorithms and components",
        NOTICE,
        (
            "This is the registry of every component that a scenario can name, as `hcddl list` prints it.\n"
            "The [algorithm pages](index.md#algorithms) have formulas and sources."
        ),
    ]
    for entries in filter(None, json.loads(shell("hcddl list --json")).values()):
        table = ["| Name | Description | Example with options |", "|---|---|---|", *map(component, entries)]
        parts += [f"## {entries[0]['standard']['kind']}", "\n".join(table)]
    keep_current(DOCS / "algorithms.md", "\n\n".join(parts) + "\n")


def test_keys(shell, keep_current):
    keep_current(DOCS / "scenario-keys.md", shell("hcddl schema --keys"))


def test_python(shell, request):
    check = "" if request.config.getoption("--update") else "--check"
    shell(f"python {shlex.quote(str(ROOT / 'python/generate.py'))} {check}")
    assert re.findall(r".*(?:\(/|= [,)]|\(\.\.\)).*", read(DOCS / "python-reference.md")) == []
