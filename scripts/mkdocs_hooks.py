"""Lets links that leave docs/ work both in a clone and on the site."""

import posixpath
import re
from pathlib import Path

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.files import File, Files
from mkdocs.structure.pages import Page

ROOT_PAGES = ("CHANGELOG.md", "SECURITY.md")
LINK = re.compile(r"\[(?P<text>[^\[\]]+)\]\((?!https?:)(?P<path>[^)#]+)(?P<anchor>#[^)]*)?\)")


def on_files(files: Files, config: MkDocsConfig) -> Files:
    """Publishes the pages that users need from the repository's root."""
    for name in ROOT_PAGES:
        files.append(File.generated(config, f"project/{name}", abs_src_path=str(Path(config.docs_dir).parent / name)))
    return files


def on_page_markdown(markdown: str, page: Page, **_: object) -> str:
    """Points links at published pages. A link to any other file of the repository becomes plain text."""
    on_site = posixpath.dirname(page.file.src_uri)
    in_repository = "" if on_site == "project" else f"docs/{on_site}"

    def rewrite(link: re.Match[str]) -> str:
        target = posixpath.normpath(posixpath.join(in_repository, link["path"]))
        if target in ROOT_PAGES:
            target = f"docs/project/{target}"
        if not target.startswith("docs/"):
            return link["text"]
        return f"[{link['text']}]({posixpath.relpath(target, f'docs/{on_site}')}{link['anchor'] or ''})"

    return LINK.sub(rewrite, markdown)
