"""MkDocs hooks that add files from outside docs/ to the site.

Links in the Markdown sources are relative to the repository, so that they work on a forge. These
hooks publish the README as the home page and every linked file outside docs/, and rewrite the links
to match. A link to a missing file is left unchanged, which fails the strict build.
"""

import os
import posixpath
import re
from pathlib import Path

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.files import File, Files
from mkdocs.structure.pages import Page

ROOT = Path(__file__).resolve().parents[2]
DOCS = ROOT / "docs"
ROOT_PAGES = {
    ROOT / "README.md": "index.md",
    ROOT / "CHANGELOG.md": "CHANGELOG.md",
    ROOT / "CONTRIBUTING.md": "CONTRIBUTING.md",
    ROOT / "pipelines/README.md": "packages.md",
}
# The path of a Markdown link or image, without its anchor. URLs do not match.
LINK = re.compile(r"(?<=\]\()[^():#\s]+(?=[#)])")
KEY_CELL = re.compile(r"<td><code>[\w.]+</code></td>")


def site_path(path: Path) -> str:
    """Return the location on the site of a file in the repository."""
    if path.is_relative_to(DOCS):
        return path.relative_to(DOCS).as_posix()
    # With the suffix .txt, browsers display a source file instead of downloading it.
    return ROOT_PAGES.get(path, f"source/{path.relative_to(ROOT).as_posix()}.txt")


def on_files(files: Files, config: MkDocsConfig) -> None:
    """Add the pages in the repository's root, and the linked files outside docs/."""
    paths = set(ROOT_PAGES)
    for page in [*ROOT_PAGES, *DOCS.glob("*.md")]:
        links = LINK.findall(page.read_text(encoding="utf-8"))
        paths.update((page.parent / link).resolve() for link in links)
    for path in sorted(paths):
        if path.is_file() and not path.is_relative_to(DOCS):
            files.append(File.generated(config, site_path(path), abs_src_path=os.fspath(path)))


def on_page_markdown(markdown: str, page: Page, config: MkDocsConfig, files: Files) -> str:
    """Rewrite links from repository paths to site paths."""

    def rewrite(link: re.Match[str]) -> str:
        path = (Path(page.file.abs_src_path).parent / link[0]).resolve()
        if not path.is_file():
            return link[0]
        return posixpath.relpath(site_path(path), posixpath.dirname(page.file.src_uri) or ".")

    return LINK.sub(rewrite, markdown)


def on_page_content(html: str, **_: object) -> str:
    """Let a long key in a table wrap at its dots. tables.css keeps its words whole."""
    return KEY_CELL.sub(lambda cell: cell[0].replace(".", ".<wbr>"), html)
