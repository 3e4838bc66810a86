"""MkDocs hook: writes the references for Python and C in place of comments, which the repository's view hides.

    <!-- python gossamer.torch -->     the names in that package's __all__, by mkdocstrings; they replace the signatures
    <!-- c engine/c/gossamer.h -->     each declaration of that header, below its comment
"""
import re
from collections.abc import Iterator

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.exceptions import PluginError
from mkdocs.structure.files import Files
from mkdocs.structure.pages import Page
from write_signatures import CONSTRUCTED, PART, ROOT, public_names

WITH_CONSTRUCTOR = "\n    options:\n      merge_init_into_class: true"
# Matches code in a comment: an identifier with an underscore, a setting such as run.seed or client.*, or *pointer.
C_NAME = re.compile(r"\b[a-z][a-z_]+(?:\.(?:\w+|\*))+|\*?\b\w*_\w+(?:\(\))?|\*\w+")
WIDEST_PROTOTYPE = 80


def python_reference(package: str) -> str:
    """Returns mkdocstrings' directives."""
    return "\n\n".join(f"::: {package}.{name}" + WITH_CONSTRUCTOR * (name in CONSTRUCTED)
                       for name in public_names(package))


def header_declarations(header: str) -> Iterator[tuple[str, str]]:
    """Yields (comment, code) in the header's order. The code is empty for a comment that stands alone."""
    comment: list[str] = []
    code: list[str] = []
    depth = 0
    header = re.sub(r"^#ifdef __cplusplus\n.*\n#endif$", "", header, flags=re.MULTILINE)
    for line in header.splitlines():
        if not code and (not line or re.match(r"// NOLINT|#(?!define \w+ )", line)):
            if comment:
                yield "\n".join(comment), ""
            comment = []
        elif not code and line.startswith("//"):
            comment.append(line.removeprefix("//").strip() or "\n")
        else:
            code.append(line)
            bare = line.partition("//")[0].strip()
            depth += bare.count("{") - bare.count("}")
            if depth == 0 and (bare.endswith(";") or bare.startswith("#")):
                yield "\n".join(comment), "\n".join(code)
                comment, code = [], []


def declared_name(code: str) -> str:
    bare = re.sub(r"//.*", "", code).partition("\nenum")[0].strip()
    for pattern in (r"(\w+);$", r"typedef .*?\(\*(\w+)", r"(\w+\()", r"(GOSSAMER_\w+)"):
        if match := re.search(pattern, bare):
            return match[1].replace("(", "()")
    raise PluginError(f"the C reference finds no name in: {bare}")


def wrap_prototype(code: str) -> str:
    """Gives each parameter of a long prototype a line."""
    if len(code) <= WIDEST_PROTOTYPE or "{" in code or "//" in code:
        return code
    front, bracket, parameters = " ".join(code.split()).rpartition("(")
    return f"{front}{bracket}\n    " + parameters.replace(", ", ",\n    ")


def c_reference(header: str) -> str:
    entries: list[tuple[str, str]] = []
    for comment, code in header_declarations((ROOT / header).read_text(encoding="utf-8")):
        # Constants without a comment belong to the type or constant above them.
        if not comment and code.startswith(("enum", "#")) and entries and entries[-1][1].startswith(("typedef", "#")):
            comment, above = entries.pop()
            code = f"{above}\n{code}"
        entries.append((comment, code))
    parts = []
    for comment, code in entries:
        if code:
            parts += [f"## `{declared_name(code)}`", f"```c\n{wrap_prototype(code)}\n```"]
        elif parts:
            parts.append("---")
        spans = re.split(r"(`[^`]*`)", comment)
        parts.append("".join(span if span.startswith("`") else C_NAME.sub(r"`\g<0>`", span) for span in spans))
    return "\n\n".join(parts)


def on_page_markdown(markdown: str, page: Page, config: MkDocsConfig, files: Files) -> str:
    markdown = PART.sub(lambda match: python_reference(match[1]), markdown)
    return re.sub(r"^<!-- c (\S+) -->$", lambda match: c_reference(match[1]), markdown, flags=re.MULTILINE)
