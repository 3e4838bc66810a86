"""Finds the files that a script imports, other than installed packages."""

import ast
import os
import sys
import sysconfig
from collections.abc import Iterator
from pathlib import Path


def _is_installed(path: Path) -> bool:
    homes = (Path(sysconfig.get_path("stdlib")), Path(__file__).resolve().parent)
    return bool({"site-packages", "dist-packages"} & set(path.parts)) or any(map(path.is_relative_to, homes))


def _imported_files(file: Path, source: bytes, roots: list[Path]) -> Iterator[Path]:
    """Yields the files that the import statements may mean, also those in functions, which only a worker runs."""
    try:
        nodes = [node for node in ast.walk(ast.parse(source)) if isinstance(node, (ast.Import, ast.ImportFrom))]
    except (SyntaxError, ValueError):
        return
    for node in nodes:
        module, level = getattr(node, "module", None) or "", getattr(node, "level", 0)
        for root in file.parents[level - 1:level] if level else roots:
            for alias in node.names:
                path = root
                for part in filter(None, f"{module}.{alias.name}".split(".")):
                    path /= part
                    yield from (path.with_name(f"{part}.py"), path / "__init__.py")


def record_sources(script: Path, record: Path) -> None:
    """Writes the path and the text of the script and of its local imports, each ended by a zero byte."""
    folder = script.parent.resolve()
    roots = [root for entry in sys.path if not _is_installed(root := Path(entry).resolve())]
    loaded = (getattr(module, "__dict__", {}).get("__file__") for module in list(sys.modules.values()))
    open_files = [Path(file) for file in loaded if isinstance(file, str) and file.startswith(f"{folder}{os.sep}")]
    open_files.append(script)
    sources: dict[Path, bytes] = {}
    while open_files:
        file = open_files.pop().resolve()
        if file in sources or not file.is_file():
            continue
        if file == script.resolve() or (file.suffix == ".py" and not _is_installed(file)):
            sources[file] = file.read_bytes()
            open_files += _imported_files(file, sources[file], roots)
    temporary = record.with_suffix(".tmp")
    temporary.write_bytes(b"".join(os.fsencode(os.path.relpath(file, folder)) + b"\0" + text + b"\0"
                                   for file, text in sources.items()))
    temporary.replace(record)
