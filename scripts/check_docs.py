#!/usr/bin/env python3
"""Checks the READMEs, CONTRIBUTING.md and the pages in docs/, and prints a line per finding: file:line: what.

    scripts/check_docs.py [--root DIR] [--words]

Findings: paragraphs over 90 words, table cells over 160 characters (not in the references), dead links, and names of
settings, flags and files that do not exist. Settings are those of docs/reference.md, flags those of docs/commands.md
and of the scripts. A fenced block with a file name behind its language (```cpp compression/x.cpp) stands for that
file. On a page with Python code, `run.NAME` may also be an attribute of the package's class Run, and likewise for
other sections.

README.md may have 1000 written words. Code blocks, generated pages and generated parts do not count. Exit code: 0
without findings, otherwise 1.
"""
import argparse
import ast
import os
import re
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

MOST_WORDS = 90
MOST_CELL = 160
MOST_README_WORDS = 1000

GENERATED_PAGES = {"docs/combinations.md", "docs/commands.md"}
# Matches the parts that `gossamer list --reference` and experiments/publish.py generate, if they have an end mark.
GENERATED_PART = re.compile(r"^<!-- (?:keys|experiment [^\n]*) -->$(?:(?!<!--).)*^<!-- end(?: of keys)? -->$",
                            re.MULTILINE | re.DOTALL)

# Folders that a build or a run makes, besides those that .gitignore names.
MADE = {"build", "runs", "dist", ".git", ".venv", ".mypy_cache"}
SOURCES = {".c", ".cpp", ".h", ".cu", ".sh", ".py", ".md", ".cmake"}
OTHER_FILES = {".ini", ".json", ".jsonl", ".csv", ".svg", ".png", ".pt", ".npy", ".ckpt", ".txt", ".yml", ".tsv",
               ".bin", ".safetensors", ".key", ".pub"}
# Flags of mpirun that a page may name without the command.
MPIRUN_FLAGS = {"--map-by", "--bind-to", "--oversubscribe", "--hostfile", "--mca", "--report-bindings",
                "--allow-run-as-root"}
FLOWER_FLAGS = {"--engine", "--executor", "--join", "--workers"}  # for python -m gossamer.flower

SPAN = re.compile(r"`([^`]+)`")
LINK = re.compile(r"(?<!`)\[[^\]]*\]\(([^)\s]+)\)")
ITEM = re.compile(r"\s*(?:[-*+]|\d+\.)\s+")
FLAG = re.compile(r"(?<![\w-])--([a-z][\w.-]*)")
PATH = re.compile(r"(?:[\w.*-]+/)*[\w.*-]+/?")
SETTING = re.compile(r"([a-z][\w.]*)\s*=")


@dataclass(frozen=True)
class Finding:
    file: str
    line: int
    what: str

    def __str__(self) -> str:
        return f"{self.file}:{self.line}: {self.what}"


@dataclass
class Block:
    kind: str  # heading, paragraph, row or code
    line: int
    lines: list[str]
    info: str = ""  # the text after a code block's opening fence

    @property
    def text(self) -> str:
        return "\n".join(self.lines)


@dataclass
class Page:
    name: str
    blocks: list[Block]
    # The files and settings that the page's own code blocks define.
    files: set[str] = field(default_factory=set)
    keys: set[str] = field(default_factory=set)
    has_python: bool = False


@dataclass
class KnownNames:
    keys: set[str]
    sections: set[str]
    flags: set[str]
    files: set[str]
    folders: set[str]  # the top-level folders
    made: set[str]
    attributes: set[str]  # of the Python package's classes, such as run.metrics for Run.metrics

    def has_key(self, key: str) -> bool:
        return key in self.keys or any(known.startswith(key + ".") for known in self.keys)


def parse_blocks(text: str) -> list[Block]:
    blocks: list[Block] = []
    fence = ""
    after_blank, in_list = True, False
    for number, line in enumerate(text.splitlines(), 1):
        mark = re.match(r"\s*(```+|~~~+)(.*)", line)
        if fence:
            if mark and mark[1].startswith(fence) and not mark[2].strip():
                fence = ""
            else:
                blocks[-1].lines.append(line)
            after_blank = True
            continue
        if mark:
            fence = mark[1]
            blocks.append(Block("code", number + 1, [], mark[2].strip()))
            continue
        last = blocks[-1] if blocks else None
        if not line.strip():
            after_blank = True
        elif line.startswith("    ") and last and last.kind == "code" and not last.info:
            last.lines.append(line[4:])
        elif line.startswith("    ") and after_blank and not in_list:
            blocks.append(Block("code", number, [line[4:]]))
        elif line.startswith("#"):
            blocks.append(Block("heading", number, [line]))
            in_list = False
        elif line.startswith("|"):
            blocks.append(Block("row", number, [line]))
            in_list = False
        elif after_blank or ITEM.match(line) or (last and last.kind != "paragraph"):
            in_list = bool(ITEM.match(line)) or (in_list and line.startswith(" "))
            blocks.append(Block("paragraph", number, [line]))
        elif last:
            last.lines.append(line)
        after_blank = not line.strip()
    return blocks


def page_of(root: Path, name: str) -> Page:
    page = Page(name, parse_blocks((root / name).read_text(encoding="utf-8")))
    for block in page.blocks:
        if block.kind == "code":
            page.files.update(block.info.split()[1:])
            page.has_python |= block.info.startswith("python")
            page.keys.update(re.findall(r'_option\(\s*"([\w.]+)"', block.text))
    return page


def package_attributes(package: Path) -> Iterator[str]:
    for file in package.glob("*.py"):
        for owner in ast.parse(file.read_text(encoding="utf-8")).body:
            if not isinstance(owner, ast.ClassDef):
                continue
            for node in ast.walk(owner):
                if isinstance(node, ast.FunctionDef):
                    yield f"{owner.name.lower()}.{node.name}"
                elif isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Store):
                    yield f"{owner.name.lower()}.{node.attr}"


def repository_files(root: Path) -> set[str]:
    """Returns all files and folders. In a clone only those that git tracks, since another clone lacks the others."""
    files: set[str] = set()
    if (root / ".git").exists():
        for name in subprocess.check_output(["git", "-C", root, "ls-files", "-z"], encoding="utf-8").split("\0"):
            if (root / name).is_file():
                files.update([name, *map(str, Path(name).parents[:-1])])
        return files
    for folder, inner, here in os.walk(root):
        inner[:] = [name for name in inner if name not in MADE and name != "__pycache__"]
        relative = Path(folder).relative_to(root)
        files.update(str(relative / name) for name in here + inner)
    return files


def collect_known_names(root: Path) -> KnownNames:
    files = repository_files(root)
    reference = (root / "docs/reference.md").read_text(encoding="utf-8")
    keys = set(re.findall(r"^\| `([a-z_]+\.[\w.]+)` \|", reference, re.MULTILINE))
    flags = set(FLAG.findall((root / "docs/commands.md").read_text(encoding="utf-8")))
    for script in [*root.glob("scripts/*.*"), *root.glob("scripts/*/*.py")]:
        flags.update(FLAG.findall(script.read_text(encoding="utf-8")))
    folders = {name for name in files if "/" not in name and (root / name).is_dir()}
    ignored = root / ".gitignore"
    made = {line.strip("/") for line in ignored.read_text(encoding="utf-8").split()} if ignored.exists() else set()
    return KnownNames(keys, {key.split(".")[0] for key in keys}, flags, files, folders, made,
                      set(package_attributes(root / "python/gossamer")))


def slug(heading: str) -> str:
    text = re.sub(r"\[([^\]]*)\]\([^)]*\)", r"\1", heading.lstrip("#").strip().lower())
    return re.sub(r"[^\w\- ]", "", text).replace(" ", "-")


def page_anchors(page: Page) -> set[str]:
    anchors: set[str] = set()
    for block in page.blocks:
        if block.kind == "heading":
            anchor, number = slug(block.text), 0
            while anchor in anchors:
                number += 1
                anchor = f"{slug(block.text)}-{number}"
            anchors.add(anchor)
    return anchors


class Checker:
    def __init__(self, root: Path) -> None:
        self.root = root
        self.names = collect_known_names(root)
        found = {*root.glob("docs/**/*.md"), *root.glob("*/README.md"), *root.glob("experiments/*/README.md")}
        wanted = ["README.md", "CONTRIBUTING.md", *sorted(str(p.relative_to(root)) for p in found)]
        self.pages = {name: page_of(root, name) for name in wanted if (root / name).exists()}

    def findings(self) -> Iterator[Finding]:
        for page in self.pages.values():
            for block in page.blocks:
                for what in self.block_faults(page, block):
                    yield Finding(page.name, block.line, what)

    def block_faults(self, page: Page, block: Block) -> Iterator[str]:
        if block.kind == "code":
            yield from self.unknown_names_in_code(page, block)
            return
        if block.kind == "paragraph" and (words := len(block.text.split())) > MOST_WORDS:
            yield f"paragraph of {words} words; at most {MOST_WORDS}"
        if block.kind == "row" and page.name not in {"docs/reference.md", *GENERATED_PAGES}:
            for cell in re.split(r"(?<!\\)\|", block.text):
                shown = re.sub(r"\[([^\]]*)\]\([^)]*\)", r"\1", cell).strip()
                if len(shown) > MOST_CELL:
                    yield f"table cell of {len(shown)} characters; at most {MOST_CELL}: {shown[:40]}..."
        for target in LINK.findall(SPAN.sub("code", block.text)):
            yield from self.dead_link(page, target)
        for span in SPAN.findall(block.text):
            yield from self.unknown_names_in_span(page, " ".join(span.split()))

    def dead_link(self, page: Page, target: str) -> Iterator[str]:
        if re.match(r"[a-z]+:", target):
            return
        path, _, anchor = target.partition("#")
        name = os.path.normpath(os.path.join(os.path.dirname(page.name), path)) if path else page.name
        if not (self.root / name).exists():
            yield f"dead link: {target}: no such file"
        elif name != "." and name not in self.names.files:
            yield f"dead link: {target}: git does not track it"
        elif anchor and name in self.pages and anchor not in page_anchors(self.pages[name]):
            yield f"dead link: {target}: no such heading"

    def unknown_names_in_span(self, page: Page, span: str) -> Iterator[str]:
        yield from self.unknown_keys(page, span)
        if span.startswith("--") or re.match(r"(mpirun .*)?\S*gossamer ", span):
            yield from self.unknown_flags(span, MPIRUN_FLAGS | FLOWER_FLAGS if span.startswith("--") else set())
        if PATH.fullmatch(span) and ("/" in span or Path(span).suffix in SOURCES) and not self.is_file(page, span):
            yield f"no such file: {span}"

    def unknown_names_in_code(self, page: Page, block: Block) -> Iterator[str]:
        if block.info.split()[:1] not in ([], ["ini"], ["sh"], ["text"]):
            return  # source code is not checked
        section = ""
        for line in block.lines:
            if heading := re.match(r"\[(\w+)\]\s*$", line):
                section = heading[1]
            elif section and (setting := SETTING.match(line)):
                yield from self.unknown_key(page, f"{section}.{setting[1]}")
            else:
                yield from self.unknown_keys(page, line)
            if re.search(r"\bgossamer ", line):
                yield from self.unknown_flags(line[line.index("gossamer "):], set())
            for word in re.findall(r"[\w./*-]+", line):
                if word.split("/")[0] in self.names.folders and "/" in word and not self.is_file(page, word):
                    yield f"no such file: {word}"

    def unknown_keys(self, page: Page, text: str) -> Iterator[str]:
        sections = "|".join(sorted(self.names.sections))
        for key in re.findall(rf"(?<![\w./])((?:{sections})\.[a-z][\w.]*)(?![\w/(])", text):
            yield from self.unknown_key(page, key.rstrip("."))

    def unknown_key(self, page: Page, key: str) -> Iterator[str]:
        is_file = Path(key).suffix in OTHER_FILES or any(f"/{known}".endswith("/" + key) for known in self.names.files)
        is_attribute = page.has_python and ".".join(key.split(".")[:2]) in self.names.attributes
        if not is_file and not is_attribute and not self.names.has_key(key) and key not in page.keys:
            yield f"no such setting: {key}"

    def unknown_flags(self, text: str, others: set[str]) -> Iterator[str]:
        for flag in FLAG.findall(text):
            if "." not in flag and flag not in self.names.flags and f"--{flag}" not in others:
                yield f"no such flag: --{flag}"

    def is_file(self, page: Page, name: str) -> bool:
        """Returns whether `name` exists, is a pattern for files that do, or is no file of the project."""
        name = name.rstrip("/")
        if name in page.files | self.names.files | self.names.made or name.split("/")[0] in MADE:
            return True
        name = re.sub(r"\b[A-Z]{2,}\b", "*", name)  # a word in capitals is a placeholder
        if name.split("/")[0] not in self.names.folders and Path(name).suffix not in SOURCES:
            return True
        if "*" in name:
            return any(str(path.relative_to(self.root)) in self.names.files for path in self.root.glob(name))
        if "/" in name:
            return os.path.normpath(f"docs/{name}") in self.names.files
        return any(known.endswith("/" + name) for known in self.names.files)


def count_prose_words(text: str) -> int:
    """Counts the words outside code blocks and generated parts. A word has a letter or a digit."""
    prose = "\n".join(block.text for block in parse_blocks(GENERATED_PART.sub("", text)) if block.kind != "code")
    return sum(any(c.isalnum() for c in word) for word in re.split(r"[ \t\n|]+", prose))


def words_by_page(root: Path, names: KnownNames) -> dict[str, int]:
    files = [name for name in names.files if name.split("/")[0] not in names.made]
    return {name: count_prose_words((root / name).read_text(encoding="utf-8")) for name in sorted(files)
            if name.endswith(".md") and name not in GENERATED_PAGES and (root / name).is_file()}


def word_budget_findings(words: dict[str, int]) -> Iterator[Finding]:
    if words.get("README.md", 0) > MOST_README_WORDS:
        yield Finding("README.md", 1, f"{words['README.md']} words; at most {MOST_README_WORDS}")


def main() -> int:
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--root", type=Path, default=Path(__file__).resolve().parent.parent, help="of the project")
    parser.add_argument("--words", action="store_true", help="also print the written words per page, and their total")
    arguments = parser.parse_args()
    checker = Checker(arguments.root.resolve())
    words = words_by_page(checker.root, checker.names)
    if arguments.words:
        for name, count in [*words.items(), ("total", sum(words.values()))]:
            print(f"{count:6} {name}")
    findings = [*checker.findings(), *word_budget_findings(words)]
    for finding in findings:
        print(finding)
    return 1 if findings else 0


if __name__ == "__main__":
    sys.exit(main())
