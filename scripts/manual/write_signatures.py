#!/usr/bin/env python3
"""Writes the signatures in docs/python_api.md, for readers of the repository. It imports no framework.

    scripts/manual/write_signatures.py [--check]

With --check nothing is written, and the exit code is 1 if the page is out of date.
"""
import argparse
import ast
import re
import sys
import textwrap
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
# The classes that users construct. The package makes the others, so their constructors are not shown.
CONSTRUCTED = {"Accelerator", "Compressor", "DistributedDataParallel", "DistributedLoader", "GossamerStrategy", "Run",
               "Trainer"}
PART = re.compile(r"^<!-- python (\S+) -->$(?:\n```python\n[^`]*```)?", re.MULTILINE)


def source_file(package: str, folder: Path = ROOT / "python") -> Path:
    path = folder / package.replace(".", "/")
    return path / "__init__.py" if path.is_dir() else path.with_suffix(".py")


def public_names(package: str) -> list[str]:
    """Returns the package's __all__: functions first, then classes, then exceptions."""
    for node in ast.parse(source_file(package).read_bytes()).body:
        if isinstance(node, ast.Assign) and ast.unparse(node.targets[0]) == "__all__":
            return sorted(ast.literal_eval(node.value), key=lambda n: (n[0].isupper(), n.endswith("Error"), n))
    raise ValueError(f"the package {package} has no __all__")


def find_definition(name: str, file: Path) -> ast.stmt | None:
    for node in reversed(ast.parse(file.read_bytes()).body):  # the last definition follows its overloads
        if isinstance(node, (ast.FunctionDef, ast.ClassDef)) and node.name == name:
            return node
        if isinstance(node, ast.ImportFrom) and node.level and any(alias.name == name for alias in node.names):
            return find_definition(name, source_file(node.module or "", file.parents[node.level - 1]))
    return None


def signature(name: str, function: ast.FunctionDef) -> str:
    for node in ast.walk(function.args):
        if isinstance(node, ast.arg):
            node.annotation = None
    arguments = re.sub(r"^self\b(, )?", "", ast.unparse(function.args))
    return textwrap.fill(f"{name}({arguments})", 90, subsequent_indent="    ", break_on_hyphens=False)


def signatures(package: str) -> Iterator[str]:
    for name in public_names(package):
        node = find_definition(name, source_file(package))
        if isinstance(node, ast.FunctionDef):
            yield signature(name, node)
        elif isinstance(node, ast.ClassDef):
            for method in (one for one in node.body if isinstance(one, ast.FunctionDef)):
                decorators = " ".join(map(ast.unparse, method.decorator_list))
                if "overload" in decorators:
                    continue
                if method.name == "__init__" and name in CONSTRUCTED:
                    yield signature(name, method)
                elif not method.name.startswith("_") and ast.get_docstring(method):
                    member = f"{name}.{method.name}"
                    yield member if "property" in decorators else signature(member, method)


def main() -> int:
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--check", action="store_true", help="only compare")
    page = ROOT / "docs/python_api.md"
    old = page.read_text(encoding="utf-8")
    new = PART.sub(lambda part: "\n".join([f"<!-- python {part[1]} -->", "```python", *signatures(part[1]), "```"]),
                   old)
    if not parser.parse_args().check:
        page.write_text(new, encoding="utf-8")
    elif new != old:
        print(f"{page} is out of date; write it with: scripts/manual/write_signatures.py")
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
