"""MkDocs hook: shows pages that are written for the repository on the site.

A file outside docs/ that a page links to appears under repository/: Markdown as a page, source text as a listing, a
folder as its README or a list of its sources, and anything else as a copy. The links are rewritten to match.
The README is the home page.
"""
import posixpath
import re
from collections.abc import Callable
from pathlib import Path

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.files import File, Files, InclusionLevel
from mkdocs.structure.pages import Page

ROOT = Path(__file__).resolve().parents[2]
OUTSIDE = "repository/"
MOVED = {"README.md": "index.md", "docs/README.md": "contents.md"}
LANGUAGES = {".c": "c", ".cmake": "cmake", ".cpp": "cpp", ".cu": "cuda", ".experiment": "ini", ".h": "cpp",
             ".ini": "ini", ".json": "json", ".py": "python", ".sh": "sh", ".toml": "toml", ".txt": "text",
             ".yml": "yaml", "": "text"}
UNSEARCHED = "---\nsearch:\n  exclude: true\n---\n"

FENCED = r"^ *(?P<fence>```+)(?s:.*?)^ *(?P=fence)`* *$"
CODE = rf"{FENCED}|`[^`]+`"
LINK = re.compile(rf"{CODE}|(?<=\]\()(?P<path>[^)\s:#]+)(?=[#)])", re.MULTILINE)
# Matches a placeholder such as runs/<name>, which a browser would take for a tag.
PLACEHOLDER = re.compile(rf"{CODE}|<(?!br>)(?P<name>[a-z][\w.]*)>", re.MULTILINE)
NAMED_FENCE = re.compile(r"^( *```\w+) +([\w./-]+) *$", re.MULTILINE)


def rewrite_links(markdown: str, page: str, change: Callable[[str], str | None]) -> str:
    """Calls `change` with each link's path in the repository. The link is kept if that returns None."""
    def replacement(match: re.Match[str]) -> str:
        if not match["path"]:
            return match[0]
        return change(posixpath.normpath(posixpath.join(posixpath.dirname(page), match["path"]))) or match[0]
    return LINK.sub(replacement, markdown)


def site_path(path: str) -> str | None:
    """Returns the place of a repository's file among the site's sources, or None if there is no such file."""
    file = ROOT / path
    if path.startswith("..") or not file.exists():
        return None
    if file.is_dir():
        path = posixpath.normpath(f"{path}/README.md")
    if path in MOVED:
        return MOVED[path]
    if path.startswith("docs/"):
        return path.removeprefix("docs/")
    # Drop leading dots from the path, since MkDocs skips hidden files.
    return OUTSIDE + path.replace("/.", "/").lstrip(".") + (".md" if Path(path).suffix in LANGUAGES else "")


def page_text(path: str) -> str | None:
    """Returns the Markdown that shows a file or folder, or None for a file that is copied."""
    file = ROOT / path
    if file.is_dir():
        # List only sources, since other files and inner folders could be the output of runs, or keys.
        names = sorted(inner.name for inner in file.iterdir() if inner.suffix and inner.suffix in LANGUAGES)
        return f"{UNSEARCHED}# `{path}/`\n\n" + "".join(f"- [`{name}`]({name})\n" for name in names)
    if file.suffix in LANGUAGES:
        text = file.read_text(encoding="utf-8")
        return f"{UNSEARCHED}# `{path}`\n\n``````{LANGUAGES[file.suffix]}\n{text.rstrip()}\n``````\n"
    return file.read_text(encoding="utf-8") if file.suffix == ".md" else None


def repository_path(file: File) -> str:
    for path, place in MOVED.items():
        if place == file.src_uri:
            return path
    return file.src_uri.removeprefix(OUTSIDE) if file.src_uri.startswith(OUTSIDE) else f"docs/{file.src_uri}"


def on_files(files: Files, config: MkDocsConfig) -> Files:
    files.remove(files.src_uris["README.md"])
    for path, moved in MOVED.items():
        files.append(File.generated(config, moved, abs_src_path=str(ROOT / path)))
    wanted = re.findall(rf"{OUTSIDE}([\w./]+)", str(config.nav))
    for file in files.documentation_pages():
        rewrite_links(file.content_string, repository_path(file), wanted.append)
    while wanted:
        path = wanted.pop()
        if (ROOT / path / "README.md").exists():
            path = posixpath.normpath(f"{path}/README.md")
        place = site_path(path)
        if place is None or not place.startswith(OUTSIDE) or files.get_file_from_path(place):
            continue
        text = page_text(path)
        content = (ROOT / path).read_bytes() if text is None else text
        file = File.generated(config, place, content=content, inclusion=InclusionLevel.NOT_IN_NAV)
        files.append(file)
        rewrite_links(text or "", repository_path(file), wanted.append)
    return files


def on_page_markdown(markdown: str, page: Page, config: MkDocsConfig, files: Files) -> str:
    def relative_site_path(path: str) -> str | None:
        place = site_path(path)
        return place and posixpath.relpath(f"/{place}", posixpath.dirname(f"/{page.file.src_uri}"))

    markdown = rewrite_links(markdown, repository_path(page.file), relative_site_path)
    markdown = PLACEHOLDER.sub(lambda match: f"&lt;{match['name']}&gt;" if match["name"] else match[0], markdown)
    return NAMED_FENCE.sub(r'\1 title="\2"', markdown)
