"""MkDocs hooks that make a complete site from pages that are written for a repository browser.

The site gets the pages of the root folder, a C++ reference, and a copy of every file that a page links to.
"""
import html
import logging
import os
import posixpath
import re
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

from mkdocs.exceptions import PluginError
from mkdocs.structure.files import File, Files
from mkdocs.structure.pages import Page

ROOT = Path(__file__).resolve().parents[2]
GENERATED = ROOT / "build/site-parts"
# The pages of the root folder, with their names in the site. Under its own name, the README would replace the home page.
ROOT_PAGES = {"README.md": "overview.md", **{name: name for name in ("CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md")}}
LINK = re.compile(r"(?P<code>`[^`]*`)|\]\((?P<path>[^)\s#:]+)(?=[)#])")
FENCE = re.compile(r"( *)```(\w*)")
LIST_ITEM = re.compile(r"(- |\d+\. )")

log = logging.getLogger("mkdocs.hooks")
header_pages: dict[Path, str] = {}
class_pages: dict[str, str] = {}


def public_headers() -> list[Path]:
    shared = re.findall(r"set\(LOCKD_SHARED_HEADERS ([^)]*)", (ROOT / "tools/cmake/LockdHeaders.cmake").read_text())[0]
    return [*sorted((ROOT / "client/include").rglob("*.h")), *(ROOT / "protocol" / name for name in shared.split())]


def run_doxygen() -> None:
    if not shutil.which("doxygen"):
        raise PluginError("doxygen is missing; run tools/install_packages site")
    inputs = " ".join(f'"{header}"' for header in public_headers())
    settings = f'@INCLUDE = tools/site/Doxyfile\nINPUT = {inputs}\nOUTPUT_DIRECTORY = "{GENERATED}"\nGENERATE_TAGFILE = "{GENERATED}/tags.xml"'
    if subprocess.run(["doxygen", "-"], input=settings, text=True, cwd=ROOT).returncode != 0:
        raise PluginError("doxygen could not make the C++ reference")
    for entry in ElementTree.parse(GENERATED / "tags.xml").iterfind("compound"):
        name, page = entry.findtext("name", ""), f"cpp-reference/{entry.findtext('filename')}"
        if entry.get("kind") == "file":
            header_pages[Path(entry.findtext("path", ""), name)] = page
        elif entry.get("kind") in ("class", "struct"):
            class_pages[name.removeprefix("lockd::")] = page


def add(files: Files, config: Any, folder: Path, name: str) -> str:
    if name not in files:
        files.append(File(name, str(folder), config.site_dir, config.use_directory_urls))
    return name


def add_source(files: Files, config: Any, source: Path) -> str:
    """Adds a file as plain text, or a folder as a list of its files. Returns the name in the site."""
    path = source.relative_to(ROOT)
    copy = GENERATED / "source" / (path / "index.html" if source.is_dir() else f"{path}.txt")
    copy.parent.mkdir(parents=True, exist_ok=True)
    if source.is_dir():
        items = [f'<li><a href="{html.escape(posixpath.basename(add_source(files, config, file)))}">{html.escape(file.name)}</a>'
                 for file in sorted(source.iterdir()) if file.is_file()]
        copy.write_text(f"<!doctype html><meta charset=utf-8><title>{path}</title><h1>{path}</h1><ul>{''.join(items)}</ul>")
    else:
        shutil.copyfile(source, copy)
    return add(files, config, GENERATED, str(copy.relative_to(GENERATED)))


def with_site_links(line: str, page: Page, files: Files, config: Any) -> str:
    def replace(link: re.Match[str]) -> str:
        if link["code"]:
            return link[0]
        target = (Path(page.file.abs_src_path).parent / link["path"]).resolve()
        if not target.exists() or not target.is_relative_to(ROOT):
            log.warning("%s links to %s, which is not in the repository", page.file.src_uri, link["path"])
            return link[0]
        if target.is_relative_to(config.docs_dir):
            name = str(target.relative_to(config.docs_dir))
        elif target.parent == ROOT and target.name in ROOT_PAGES:
            name = ROOT_PAGES[target.name]
        elif target == ROOT / "client/include/lockd":
            name = "cpp-reference/files.html"
        else:
            name = header_pages.get(target) or add_source(files, config, target)
        return "](" + os.path.relpath(f"/{name}", posixpath.dirname(f"/{page.file.src_uri}"))

    return LINK.sub(replace, line)


def from_commonmark(markdown: str) -> Iterator[tuple[str, bool]]:
    """Yields the lines as Python-Markdown needs them, each with whether it belongs to a code block.

    A list needs a blank line before it, the content of an item four spaces, and a fence no words after its language.
    """
    in_code, padding, previous = False, None, ""
    for line in markdown.splitlines():
        if not in_code and line[:1].strip():
            item = LIST_ITEM.match(line)
            if (item is None) != (padding is None) or (item and FENCE.match(previous)):
                yield "", False
            padding = " " * (4 - len(item[1])) if item else None
        elif padding and line:
            line = padding + line
        if fence := FENCE.match(line):
            line, in_code = fence[0], not in_code
            if in_code and previous:
                yield "", False
        elif not in_code and line and FENCE.match(previous):
            yield "", False
        yield line, in_code
        previous = line


def on_config(config: Any) -> None:
    """Gives the headings the anchors that they have on GitHub."""
    config.mdx_configs["toc"]["slugify"] = lambda title, dash: re.sub(r"[^\w -]", "", title.strip().lower()).replace(" ", dash)


def on_files(files: Files, config: Any) -> Files:
    shutil.rmtree(GENERATED, ignore_errors=True)
    GENERATED.mkdir(parents=True)
    run_doxygen()
    for path in sorted((GENERATED / "cpp-reference").rglob("*.*")):
        add(files, config, GENERATED, str(path.relative_to(GENERATED)))
    for source, name in ROOT_PAGES.items():
        page = files.get_file_from_path(add(files, config, ROOT, name))
        assert page is not None
        page.abs_src_path = str(ROOT / source)
    for name in ("site/icon.svg", "site/manual.css"):
        add(files, config, ROOT / "tools", name)
    return files


def on_page_markdown(markdown: str, page: Page, config: Any, files: Files) -> str:
    text = "\n".join(line if is_code else with_site_links(line, page, files, config) for line, is_code in from_commonmark(markdown))
    if page.file.src_uri == "install.md" and config.repo_url:
        text = text.replace("*Releases* page", f"[Releases page]({config.repo_url.rstrip('/')}/releases)")
    if page.file.src_uri == "cpp.md":  # The search does not read Doxygen's pages.
        text += "\n\n## Classes\n\n" + " · ".join(f"[`{name}`]({target})" for name, target in sorted(class_pages.items()))
    return text
