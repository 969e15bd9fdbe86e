"""Writes what follows from something else: hcddl/scenario.py, the types of a scenario for editors, from the program's schema, and
docs/python-reference.md from the docstrings.

    python generate.py           rewrites them
    python generate.py --check   fails where they are out of date
"""

from __future__ import annotations

import ast
import inspect
import json
import keyword
import re
import sys
import textwrap
from collections.abc import Callable
from functools import cached_property
from pathlib import Path

HERE = Path(__file__).parent
# The package that is described is the installed one, with its module, not the files beside this script.
sys.path.pop(0)

NOTICE = "<!-- Generated from the docstrings: `python -m pytest tests/manual --update` rewrites this page. -->"
PLAIN = {"string": "str", "integer": "int", "number": "float", "boolean": "bool", "null": "None"}
HEAD = '''"""Scenarios built in code. Generated from the schema by generate.py: `hcddl schema` is the same for YAML.

Every key may be left out but `topology`, and `model` or `learner`.
"""

from __future__ import annotations

from typing import Any, TypedDict, Union

Choice = Union[str, dict[str, Any]]
"""A name (`"sync"`), a name with its first options (`"ssp(3)"`) or a dictionary (`{"name": "ssp", "slack": 3}`)."""
'''


class Types:
    """Classes in the order in which they are needed."""

    def __init__(self, schema: dict) -> None:
        self.defs = schema["$defs"]
        self.done: dict[str, str] = {}

    def of(self, schema: dict, name: str) -> str:
        if "$ref" in schema:
            name = schema["$ref"].split("/")[-1]
            if name.startswith("choice-of") or name == "TopologyPlace":
                return "Choice"
            return self.of(self.defs[name], name)
        if "properties" in schema:
            return self.record(schema, name)
        if "anyOf" in schema:
            kinds = list(dict.fromkeys(self.of(one, name) for one in schema["anyOf"]))
            return kinds[0] if len(kinds) == 1 else f"Union[{', '.join(kinds)}]"
        kind = schema.get("type")
        if isinstance(kind, list):
            return f"Union[{', '.join(PLAIN.get(one, 'Any') for one in kind)}]"
        if kind == "array":
            return f"list[{self.of(schema['items'], name) if isinstance(schema.get('items'), dict) else 'Any'}]"
        if kind == "object":
            values = schema.get("additionalProperties")
            return f"dict[str, {self.of(values, name) if isinstance(values, dict) else 'Any'}]"
        if "enum" in schema or "const" in schema or "oneOf" in schema:
            return "str"
        return PLAIN.get(kind, "Any")

    def record(self, schema: dict, name: str) -> str:
        name = name.removesuffix("File")
        if name not in self.done:
            self.done[name] = ""
            lines = [f"class {name}(TypedDict, total=False):"]
            lines += text(schema.get("description", "Keys of a scenario."), "    ")
            odd = []
            for key, value in schema["properties"].items():
                kind = self.of(value, name + key.title().replace("_", ""))
                if keyword.iskeyword(key):
                    odd.append(f"{key!r}: {kind!r}".replace("'", '"'))
                    continue
                lines.append(f"    {key}: {kind}")
                lines += text(value.get("description", ""), "    ")
            if odd:
                # Words of Python cannot be written as attributes.
                lines[0] = lines[0].replace("TypedDict", f"_{name}")
                lines.insert(0, f'_{name} = TypedDict("_{name}", {{{", ".join(odd)}}}, total=False)\n\n')
            # Moved behind those that it needs.
            del self.done[name]
            self.done[name] = "\n".join(lines)
        return name


def text(words: str, indent: str) -> list[str]:
    """A docstring."""
    words = " ".join(words.split()).replace("\\", "\\\\").replace('"""', "'''")
    if not words:
        return []
    lines = textwrap.wrap(words, 110, initial_indent=indent + '"""', subsequent_indent=indent)
    lines[-1] += ' """' if lines[-1].endswith('"') else '"""'
    return lines


def page(schema: dict) -> str:
    types = Types(schema)
    types.record(schema, "Scenario")
    # A class that is in the making is named in those that it holds: annotations are read late.
    return HEAD + "".join(f"\n\n{code}\n" for code in types.done.values())


class Unquoted(str):
    """A postponed annotation, printed as it was written."""

    def __repr__(self) -> str:
        return str(self)


def unquoted(annotation: object) -> object:
    return Unquoted(annotation) if isinstance(annotation, str) else annotation


def signature(thing: Callable[..., object]) -> str:
    """The parameters that a caller passes; empty for a built-in type that declares none."""
    try:
        found = inspect.signature(thing)
    except (TypeError, ValueError):
        return ""
    passed = [one.replace(annotation=unquoted(one.annotation)) for one in found.parameters.values() if one.name != "self"]
    returns = found.empty if inspect.isclass(thing) else unquoted(found.return_annotation)
    return str(found.replace(parameters=passed, return_annotation=returns))


def entry(name: str, thing: object) -> list[str]:
    """A heading, what it is, and its public members."""
    call = "" if not callable(thing) or (inspect.isclass(thing) and issubclass(thing, dict)) else signature(thing)
    lines = [f"## `{name}`", "", "```python", f"{name}{call}", "```", "", prose(inspect.getdoc(thing) or ""), ""]
    if not inspect.isclass(thing) or issubclass(thing, (BaseException, dict)):
        return lines
    members = vars(thing).items()
    # Those of Rust have no order of their own.
    for member, value in sorted(members, key=lambda one: one[0]) if thing.__module__ == "hcddl" else members:
        doc = inspect.getdoc(value) if callable(value) or isinstance(value, (property, cached_property)) or hasattr(value, "__get__") else ""
        if not member.startswith("_") and doc:
            call = signature(value) if callable(value) else ""
            lines.append(f"- `{member}{call}`: {' '.join(prose(doc).split())}")
    return [*lines, ""]


def prose(doc: str) -> str:
    """Sections of a docstring as Markdown."""
    doc = re.sub(r"^(Args|Returns|Raises|Attributes):$", r"**\1**\n", doc, flags=re.M)
    return re.sub(r"^    (\w+): ", r"- `\1`: ", doc, flags=re.M).replace("\n        ", "\n  ")


def reference() -> str:
    """A page with everything that is public."""
    import hcddl

    lines = ["# Python reference", "", NOTICE, "", "Start with the [guide](how-to/use-python.md).", ""]
    for name in hcddl.__all__:
        if name not in ("algorithms", "laws", "test", "trackers"):
            lines += entry(f"hcddl.{name}", getattr(hcddl, name))
    lines += entry("hcddl.laws.check", hcddl.laws.check)
    lines += entry("hcddl.laws.LawBroken", hcddl.laws.LawBroken)
    for name in hcddl.test.__all__:
        lines += entry(f"hcddl.test.{name}", getattr(hcddl.test, name))
    for name in hcddl.algorithms.__all__:
        # Their methods are those of `Policy`.
        lines += entry(f"hcddl.algorithms.{name}", getattr(hcddl.algorithms, name))[:8]
    for name in hcddl.trackers.__all__:
        lines += entry(f"hcddl.trackers.{name}", getattr(hcddl.trackers, name))
    for module, names in (("torch", ["learner", "client", "model", "arrays"]), ("jax", ["model", "JaxModel"]), ("flower", ["run_app", "simulate", "start_simulation"])):
        lines += source(module, names)
    lines += source("flower", ["FlowerClients"], "_flower_learner")
    return "\n".join(lines)


def source(module: str, names: list[str], file: str | None = None) -> list[str]:
    """Functions of modules that need libraries which may not be there: read, not imported."""
    tree = ast.parse((HERE / "hcddl" / f"{file or module}.py").read_text(encoding="utf-8"))
    lines = []
    for node in tree.body:
        if isinstance(node, (ast.FunctionDef, ast.ClassDef)) and node.name in names:
            name = f"hcddl.{module}.{node.name}"
            call = f"{name}({ast.unparse(node.args)})" if isinstance(node, ast.FunctionDef) else name
            lines += [f"## `{name}`", "", "```python", call, "```", "", prose(ast.get_docstring(node) or ""), ""]
    return lines


def main() -> int:
    from hcddl import _hcddl

    _, schema, _ = _hcddl.command(["schema"])
    wrong = 0
    for path, new in (
        (HERE / "hcddl" / "scenario.py", page(json.loads(schema))),
        (HERE.parent / "docs" / "python-reference.md", reference()),
    ):
        if "--check" not in sys.argv:
            path.write_text(new, encoding="utf-8")
        elif path.read_text(encoding="utf-8") != new:
            print(f"{path} is out of date: run `python -m pytest tests/manual --update`", file=sys.stderr)
            wrong = 1
    return wrong


if __name__ == "__main__":
    sys.exit(main())
