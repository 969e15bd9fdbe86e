"""Lists the public items of the `hcddl` crate by parsing a source tree, so that no release needs a build."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

import tree_sitter_rust
from tree_sitter import Language, Node, Parser

PARSER = Parser(Language(tree_sitter_rust.language()))


@dataclass(eq=False)
class Item:
    """A definition, which re-exports may make reachable by several paths."""

    kind: str
    node: Node | None = None
    parent: Item | None = None
    # The contents of a module: each name with its visibility, and a definition or the path of an import.
    names: list[tuple[str, bool, Item | list[str]]] = field(default_factory=list)
    # The public methods and constants of a type or trait, each with the module that it is written in.
    members: list[tuple[Node, Item]] = field(default_factory=list)


def text(node: Node | None, child: str | None = None) -> str:
    if node and child:
        node = node.child_by_field_name(child)
    return " ".join(node.text.decode().split()) if node and node.text else ""


def attributes(node: Node) -> str:
    before = node.prev_named_sibling
    if not before or before.type not in ("attribute_item", "line_comment"):
        return ""
    return attributes(before) + (text(before) if before.type == "attribute_item" else "")


def is_documented(node: Node) -> bool:
    return any(text(child) == "pub" for child in node.children[:1]) and "doc(hidden)" not in attributes(node)


def portable(body: Node | None) -> list[Node]:
    """The declarations in a block, except those for tests or for some platforms only."""
    conditional = re.compile(r'#\[cfg\((?!doc|feature = "(runtime|candle)")')
    nodes = body.named_children if body else []
    nodes = [node for node in nodes if node.type not in ("attribute_item", "line_comment")]
    return [node for node in nodes if not conditional.search(attributes(node))]


def imports(node: Node | None, prefix: list[str]) -> Iterator[tuple[str, list[str]]]:
    if node and node.type == "scoped_use_list":
        for child in portable(node.child_by_field_name("list")):
            yield from imports(child, prefix + text(node, "path").split("::"))
    else:
        written, _, alias = text(node).partition(" as ")
        path = [part for part in prefix + written.split("::") if part != "self"]
        yield alias or path[-1], path


class Workspace:
    """The crates of one source tree."""

    def __init__(self, source: Path) -> None:
        self.impls: list[tuple[Item, Node]] = []
        roots = {f"hcddl_{path.parts[-3]}": path for path in source.glob("crates/*/src/lib.rs")}
        roots["hcddl"] = source / "src/lib.rs"
        self.crates = {name: self.read_file(path, None) for name, path in sorted(roots.items())}
        for module, node in self.impls:
            for item in self.resolve(module, text(node, "type").split("<")[0].split("::")):
                members = portable(node.child_by_field_name("body"))
                item.members += [(one, module) for one in members if is_documented(one)]

    def read_file(self, path: Path, parent: Item | None) -> Item:
        folder = path.parent if path.name in ("lib.rs", "mod.rs") else path.with_suffix("")
        return self.read_module(PARSER.parse(path.read_bytes()).root_node, folder, parent)

    def read_module(self, body: Node, folder: Path, parent: Item | None) -> Item:
        module = Item("mod", parent=parent)
        for node in portable(body):
            if node.type == "use_declaration":
                found = imports(node.child_by_field_name("argument"), [])
                module.names += [(name, is_documented(node), path) for name, path in found]
            elif node.type == "impl_item" and not text(node, "trait"):
                self.impls.append((module, node))
            elif name := text(node, "name"):
                module.names.append((name, is_documented(node), self.read_item(node, folder / name, module)))
        return module

    def read_item(self, node: Node, path: Path, module: Item) -> Item:
        kind, body = node.type.removesuffix("_item"), node.child_by_field_name("body")
        if kind == "mod" and body:
            return self.read_module(body, path, module)
        if kind == "mod":
            file = path.with_suffix(".rs")
            return self.read_file(file if file.exists() else path / "mod.rs", module)
        members = portable(body) if kind == "trait" else []
        documented = [one for one in members if text(one, "name") and "doc(hidden)" not in attributes(one)]
        return Item(kind, node, module, members=[(one, module) for one in documented])

    def resolve(self, module: Item, path: list[str]) -> list[Item]:
        """What a path means in a module: a function and a module may share a name."""
        if not path:
            return [module]
        first, *rest = path
        if first == "crate":
            return self.resolve(module.parent, path) if module.parent else self.resolve(module, rest)
        if first == "super" and module.parent:
            return self.resolve(module.parent, rest)
        if first in self.crates:
            return self.resolve(self.crates[first], rest)
        targets = [target for name, _, target in module.names if name == first]
        if not rest:
            # A re-exported function does not export the private module of the same name.
            targets = [target for name, public, target in module.names if name == first and public] or targets
        targets = targets or [[*glob, first] for glob in self.globs(module) if glob[0] != first]
        found: list[Item] = []
        for target in targets:
            if isinstance(target, Item):
                found.append(target)
            elif not (rest and target[0] == first):
                found += self.resolve(module, target)
        return [item for start in found for item in self.resolve(start, rest)]

    @staticmethod
    def globs(module: Item) -> list[list[str]]:
        return [to[:-1] for name, public, to in module.names if name == "*" and public and isinstance(to, list)]

    def public(self, module: Item | None = None, prefix: str = "hcddl") -> Iterator[tuple[str, Item]]:
        """Every documented path with its definition."""
        module = module or self.crates["hcddl"]
        for glob in self.globs(module):
            for other in self.resolve(module, glob):
                yield from self.public(other, prefix)
        for name, public, target in module.names:
            if public and name != "*":
                items = [target] if isinstance(target, Item) else self.resolve(module, target)
                # What a macro or another package defines is known by its name only.
                for item in items or [Item("opaque")]:
                    yield f"{prefix}::{name}", item
                    yield from self.public(item, f"{prefix}::{name}")
