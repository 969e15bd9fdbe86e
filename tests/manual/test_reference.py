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
            "The [algorithm pages](index.md#algorithms) have formulas and sources, and\n"
            "[Option reference](component-options.md) explains every option."
        ),
    ]
    for entries in filter(None, json.loads(shell("hcddl list --json")).values()):
        table = ["| Name | Description | Example with options |", "|---|---|---|", *map(component, entries)]
        parts += [f"## {entries[0]['standard']['kind']}", "\n".join(table)]
    keep_current(DOCS / "algorithms.md", "\n\n".join(parts) + "\n")


def option_table(keys):
    rows = ([f"`{key['path']}`", key["kind"], key["default"], key["meaning"].replace("|", "\\|")] for key in keys)
    lines = ["| Option | Type | Default | Meaning |", "|---|---|---|---|", *(f"| {' | '.join(row)} |" for row in rows)]
    return "\n".join(lines)


def test_options(shell, keep_current):
    start = "`hcddl list NAME` prints the same for one component. Those without options are only in [the list](algorithms.md)."
    parts = ["# Option reference", NOTICE, start]
    for entries in filter(None, json.loads(shell("hcddl list --json")).values()):
        sections = [
            f"All take these options.\n\n{option_table(keys)}" for keys in [entries[0]["common_details"]] if keys
        ]
        for entry in filter(lambda entry: entry["details"], entries):
            name, example = entry["standard"]["name"], entry["standard"]["example"]
            sections += [f"### `{name}`", f"`{example}`", option_table(entry["details"])]
        parts += [f"## {entries[0]['standard']['kind']}", *sections] if sections else []
    keep_current(DOCS / "component-options.md", "\n\n".join(parts) + "\n")


def test_keys(shell, keep_current):
    keep_current(DOCS / "scenario-keys.md", shell("hcddl schema --keys"))


def test_python(shell, request):
    check = "" if request.config.getoption("--update") else "--check"
    shell(f"python {shlex.quote(str(ROOT / 'python/generate.py'))} {check}")
    assert re.findall(r".*(?:\(/|= [,)]|\(\.\.\)).*", read(DOCS / "python-reference.md")) == []


def test_every_option_of_the_schema_is_explained(shell):
    found = []
    json.loads(shell("hcddl schema"), object_hook=lambda node: found.extend(node.get("properties", {}).items()) or node)
    rows = (read(DOCS / "component-options.md") + read(DOCS / "scenario-keys.md")).replace("\\|", "|")
    meanings = {
        (key, one.get("description", "").split(" Alias")[0].replace("\n", " ")) for key, one in found if one is not True
    }
    assert len(meanings) > 500
    assert [
        (key, text)
        for key, text in meanings
        if not text.startswith("Alias of") and not (f"{key}` |" in rows and text in rows)
    ] == []
    assert re.findall(r"^\| (`\S+`) .*\|  \|$", rows, re.MULTILINE) == []


def test_every_key_of_a_study_is_explained(shell, tmp_path):
    for above, text in [("", "unknown: 1"), ("seeds.", "seeds: {unknown: 1}")]:
        (tmp_path / "study.yml").write_text(f"scenario: scenarios/quickstart.yml\n{text}")
        keys = re.search(r"allowed: ([\w, ]+)", shell("hcddl study study.yml", 2))[1].split(", ")
        assert [key for key in keys if f"| `{above}{key}` |" not in read(DOCS / "study-keys.md")] == []


def test_every_public_python_name_is_explained(shell):
    script = "import hcddl; print(*hcddl.__all__); print(*hcddl.Summary.__annotations__)"
    names, fields = map(str.split, shell(f"python -c '{script}'").splitlines())
    # scenario.py has the keys of a scenario as types.
    for module in set((ROOT / "python/hcddl").glob("[a-z]*.py")) - {ROOT / "python/hcddl/scenario.py"}:
        listed = re.search(r"^__all__ = (.*)", read(module), re.MULTILINE)
        own = (
            json.loads(listed[1]) if listed else re.findall(r"^(?:def|class) ([A-Za-z]\w*)", read(module), re.MULTILINE)
        )
        names = [name for name in names if name != module.stem] + [f"{module.stem}.{name}" for name in own]
    names.remove("algorithms")
    shipped = shell("python -c 'import hcddl; print(*hcddl.algorithms.__all__)'").split()
    names += [f"algorithms.{name}" for name in shipped]
    wanted = [f"## `hcddl.{name}`" for name in names] + [f"- `{field}`: " for field in fields]
    assert [text for text in wanted if text not in read(DOCS / "python-reference.md")] == []
