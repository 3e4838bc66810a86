"""MkDocs hook: writes the references for Python and C in place of comments, which the repository's view hides.

    <!-- python gossamer.torch -->     the names in that package's __all__, by mkdocstrings
    <!-- c engine/c/gossamer.h -->     each declaration of that header, below its comment
"""
import ast
import re
from collections.abc import Iterator
from pathlib import Path

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.exceptions import PluginError
from mkdocs.structure.files import Files
from mkdocs.structure.pages import Page

ROOT = Path(__file__).resolve().parents[2]
# Users call these classes. The package makes the others, so their constructors are not shown.
CONSTRUCTED = {"Accelerator", "Compressor", "GossamerStrategy", "Run", "Trainer"}
WITH_CONSTRUCTOR = "\n    options:\n      merge_init_into_class: true"
# In a comment: an identifier with an underscore, a setting such as run.seed or client.*, or *pointer.
C_NAME = re.compile(r"\b[a-z][a-z_]+(?:\.(?:\w+|\*))+|\*?\b\w*_\w+(?:\(\))?|\*\w+")
WIDEST_PROTOTYPE = 80


def python_reference(package: str) -> str:
    """Returns mkdocstrings' directives: functions first, then classes, then exceptions."""
    path = ROOT / "python" / package.replace(".", "/")
    source = (path / "__init__.py" if path.is_dir() else path.with_suffix(".py")).read_text(encoding="utf-8")
    for node in ast.parse(source).body:
        if isinstance(node, ast.Assign) and ast.unparse(node.targets[0]) == "__all__":
            names = sorted(ast.literal_eval(node.value), key=lambda n: (n[0].isupper(), n.endswith("Error"), n))
            return "\n\n".join(f"::: {package}.{name}" + WITH_CONSTRUCTOR * (name in CONSTRUCTED) for name in names)
    raise PluginError(f"the package {package} has no __all__")


def declarations(header: str) -> Iterator[tuple[str, str]]:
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


def narrowed(code: str) -> str:
    """Gives each parameter of a long prototype a line."""
    if len(code) <= WIDEST_PROTOTYPE or "{" in code or "//" in code:
        return code
    front, bracket, parameters = " ".join(code.split()).rpartition("(")
    return f"{front}{bracket}\n    " + parameters.replace(", ", ",\n    ")


def c_reference(header: str) -> str:
    entries: list[tuple[str, str]] = []
    for comment, code in declarations((ROOT / header).read_text(encoding="utf-8")):
        # Constants without a comment belong to the type or constant above them.
        if not comment and code.startswith(("enum", "#")) and entries and entries[-1][1].startswith(("typedef", "#")):
            comment, above = entries.pop()
            code = f"{above}\n{code}"
        entries.append((comment, code))
    parts = []
    for comment, code in entries:
        if code:
            parts += [f"## `{declared_name(code)}`", f"```c\n{narrowed(code)}\n```"]
        elif parts:
            parts.append("---")
        spans = re.split(r"(`[^`]*`)", comment)
        parts.append("".join(span if span.startswith("`") else C_NAME.sub(r"`\g<0>`", span) for span in spans))
    return "\n\n".join(parts)


def on_page_markdown(markdown: str, page: Page, config: MkDocsConfig, files: Files) -> str:
    writers = {"python": python_reference, "c": c_reference}
    return re.sub(r"^<!-- (python|c) (\S+) -->$", lambda match: writers[match[1]](match[2]), markdown,
                  flags=re.MULTILINE)
