"""Writes Rust code that compiles only while a release's names, shapes and types hold.

cargo-semver-checks does not serve here: it neither follows re-exports from other crates nor compares types.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from rust_items import Item, Workspace, attributes, is_documented, portable, text
from tree_sitter import Node

PRELUDE = {"Box", "Fn", "FnMut", "FnOnce", "Iterator", "Option", "Result", "Send", "Sized", "String", "Sync", "Vec"}
# Other packages that the test program can name.
PACKAGES = {"std", "anyhow", "bytes", "candle_core", "schemars", "serde", "serde_json", "tokio", "tokio_util"}
DERIVED = {name: name for name in ("Clone", "Copy", "Default", "Eq", "Ord", "PartialEq", "PartialOrd")} | {
    "Debug": "std::fmt::Debug",
    "Hash": "std::hash::Hash",
    "Serialize": "serde::Serialize",
    "Deserialize": "serde::Deserialize<'static>",
}
TYPE_KINDS = ("struct", "enum", "trait", "type", "opaque")


class Unnamed(Exception):
    """A type that users cannot write by a documented path."""


def is_generic(node: Node | None) -> bool:
    return bool(re.search(r"[<,] ?\w", text(node, "type_parameters")))


def is_exhaustive(node: Node) -> bool:
    return "non_exhaustive" not in attributes(node)


def child(node: Node, name: str) -> Node:
    found = node.child_by_field_name(name)
    assert found, f"`{text(node)}` has no {name}"
    return found


def fields(node: Node) -> Iterator[tuple[str, Node, bool]]:
    """The name or position, type and visibility of each field of a struct or variant."""
    body, is_variant = node.child_by_field_name("body"), node.type == "enum_variant"
    if body and body.type == "ordered_field_declaration_list":
        for position, kind in enumerate(body.children_by_field_name("type")):
            yield str(position), kind, is_variant or text(kind.prev_named_sibling) == "pub"
    else:
        for one in portable(body):
            yield text(one, "name"), child(one, "type"), is_variant or is_documented(one)


class Checks:
    """The checks of one source tree."""

    def __init__(self, workspace: Workspace) -> None:
        self.workspace = workspace
        self.public = sorted(workspace.public(), key=lambda pair: (pair[0].count("::"), pair[0]))
        self.paths = {item: path for path, item in reversed(self.public)}

    def all(self) -> Iterator[tuple[str, str]]:
        """Each public path with a statement. Only an item's shortest path has more than its name checked."""
        for path, item in self.public:
            yield path, f"use {path} as _;"
            if self.paths[item] == path and item.node and item.parent and not is_generic(item.node):
                yield from ((path, check) for check in self.of_item(path, item.kind, item.node, item.parent))
                for node, module in item.members:
                    yield f"{path}::{text(node, 'name')}", self.of_member(path, item.kind, node, module)

    def path_of(self, written: str, module: Item, owner: str) -> str:
        first, *rest = parts = written.split("::")
        if first == "Self":
            return "::".join([owner, *rest])
        for item in self.workspace.resolve(module, parts):
            if item.kind in (*TYPE_KINDS, "const"):
                if item not in self.paths:
                    raise Unnamed(written)
                return self.paths[item]
        imported = [to for name, _, to in module.names if name == first and isinstance(to, list)]
        parts = [*imported[0], *rest] if imported else parts
        if parts[0] in PACKAGES or parts[0] in PRELUDE:
            return "::".join(parts)
        raise Unnamed(written)

    def spelled(self, node: Node, module: Item, owner: str) -> str:
        """A type or signature, with every name replaced by its public path."""
        is_label = node.parent and node.parent.type == "type_binding" and not node.prev_sibling
        is_length = node.parent and node.parent.type == "array_type" and "identifier" in node.type
        if is_length or (node.type in ("type_identifier", "scoped_type_identifier") and not is_label):
            return self.path_of(text(node), module, owner)
        if node.type == "lifetime" or not node.children:
            return text(node)
        words = " ".join(self.spelled(one, module, owner) for one in node.children if one.type != "line_comment")
        return re.sub(r"(?<=[<(\[&]) | (?=[<>)\],;])", "", words)

    def type_of(self, node: Node | None, module: Item, owner: str) -> str:
        """A type inside a function's body, where the compiler infers lifetimes and what cannot be named."""
        try:
            written = self.spelled(node, module, owner) if node else "()"
        except Unnamed:
            return "_"
        return "_" if re.search(r"\b(impl|for)\b|!", written) else re.sub(r"'(?!static)\w+", "'_", written)

    def of_item(self, path: str, kind: str, node: Node, module: Item) -> Iterator[str]:
        derives = re.findall(r"\w+", " ".join(re.findall(r"#\[derive\((.*?)\)\]", attributes(node))))
        if bounds := [DERIVED[name] for name in derives if name in DERIVED]:
            yield f"fn has<T: {' + '.join(bounds)}>() {{}} has::<{path}>();"
        if kind == "struct":
            yield f"match any::<&{path}>() {{ {self.arm(path, node, module, path)} }}"
        elif kind == "enum":
            variants = portable(child(node, "body"))
            arms = [self.arm(f"{path}::{text(one, 'name')}", one, module, path) for one in variants]
            yield f"match any::<&{path}>() {{ {' '.join(arms)}{'' if is_exhaustive(node) else ' _ => {}'} }}"
        elif kind == "trait":
            yield self.implementation(path, node, module)
        elif kind == "function":
            yield self.call(path, node, module, path)
        elif kind in ("const", "static", "type"):
            value = f"any::<&{path}>()" if kind == "type" else f"&{path}"
            yield f"let _: &({self.type_of(child(node, 'type'), module, path)}) = {value};"

    def arm(self, path: str, node: Node, module: Item, owner: str) -> str:
        """Has no `..` where users need none, so that it fails when a field is added."""
        public = [(name, kind) for name, kind, is_public in fields(node) if is_public]
        is_closed = is_exhaustive(node) and len(public) == len(list(fields(node)))
        pattern = [f"{name}: f{i}" for i, (name, _) in enumerate(public)] + ([] if is_closed else [".."])
        types = [f"let _: {self.type_of(kind, module, owner)} = own(f{i});" for i, (_, kind) in enumerate(public)]
        return f"{path} {{ {', '.join(pattern)} }} => {{ {' '.join(types)} }}"

    def call(self, path: str, node: Node, module: Item, owner: str) -> str:
        """A generic function has no check: its types would have to be chosen."""
        if is_generic(node) or "impl " in text(node, "parameters"):
            return ""
        types = [
            self.type_of(child(one, "type"), module, owner)
            if one.type == "parameter"
            else re.sub(r"'\w+ |^mut ", "", text(one)).replace("self", owner)
            for one in portable(child(node, "parameters"))
        ]
        call = f"{path}({', '.join(f'any::<{kind}>()' for kind in types)})"
        result = self.type_of(node.child_by_field_name("return_type"), module, owner)
        modifiers = text(node).partition("fn ")[0]
        if "async" in modifiers:
            return f"async {{ let _: {result} = {call}.await; }};"
        return f"let _: {result} = {f'unsafe {{ {call} }}' if 'unsafe' in modifiers else call};"

    def implementation(self, path: str, node: Node, module: Item) -> str:
        """Implements only the required methods, so that it fails when a trait requires another."""
        members = [one for one in portable(child(node, "body")) if one.type != "function_item"]
        if text(node, "type_parameters") or any(one.type != "function_signature_item" for one in members):
            return ""
        try:
            methods = [self.spelled(one, module, "Self").removesuffix(";") + " { any() }" for one in members]
            bounds = self.spelled(child(node, "bounds"), module, "Self") if text(node, "bounds") else ":"
        except Unnamed:
            return ""
        return f"struct Own<T>(T); impl<T> {path} for Own<T> where Self{bounds} {{ {' '.join(methods)} }}"

    def of_member(self, path: str, kind: str, node: Node, module: Item) -> str:
        owner = "T" if kind == "trait" else path
        name = f"{owner}::{text(node, 'name')}"
        if node.type == "associated_type":
            check = f"let _: &{name};"
        elif node.type == "const_item":
            check = f"let _: {self.type_of(child(node, 'type'), module, owner)} = {name};"
        else:
            check = self.call(name, node, module, owner)
        return f"fn check<T: {path}>() {{ {check} }}" if check and kind == "trait" else check
