#!/usr/bin/env python3
"""Runs clang-tidy over C and C++ files, for scripts/lint.sh. Ends with 1 if it finds a fault in one of them.

    scripts/tidy.py [--all] BUILD_DIR FILE...

Most of its time goes into the libraries' headers, so files that the build compiles in groups are checked in groups
too. Headers among the files are checked through the sources that include them. Clean groups are remembered.
"""
import argparse
import hashlib
import json
import os
import re
import shlex
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parent.parent
CLANG_TIDY = "clang-tidy-22"
REMEMBERED = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "gossamer-lint"
REMEMBERED_SECONDS = 60 * 24 * 3600
# Checks that only --all runs: they take a quarter of the time, and find rare faults.
SLOW_CHECKS = ["bugprone-reserved-identifier", "bugprone-stringview-nullptr", "bugprone-undelegated-constructor"]
# Include this header first: with libtorch 1.13, Clang cannot compile it after ATen/core/Tensor.h.
TORCH_FIRST = ("-include", "ATen/core/ivalue.h")


class CompileSettings(NamedTuple):
    """How a file is compiled. Files with equal values can be compiled together."""
    group: str
    flags: tuple[str, ...]


def compile_flags(command: str) -> tuple[str, ...]:
    words = shlex.split(command.replace("-isystem ", "-isystem"))
    return tuple(word for word in words if word.startswith(("-D", "-I", "-isystem", "-std=")))


def read_builds(folder: Path) -> dict[str, CompileSettings]:
    builds: dict[str, CompileSettings] = {}
    for entry in json.loads((folder / "compile_commands.json").read_text()):
        path = Path(entry["file"])
        flags = compile_flags(entry["command"])
        target = re.fullmatch(r"(.+)_\d+\.cpp", path.name)
        if target and path.is_relative_to(folder):
            text = path.read_text()
            for file in re.findall(r'^#include "(.+)"', text, re.M):
                # Check each Highway source alone: in a group, only the first would be repeated per CPU target.
                builds.setdefault(file, CompileSettings(file if "HWY_TARGET_INCLUDE" in text else target[1], flags))
        else:
            builds.setdefault(os.path.relpath(path, ROOT), CompileSettings(str(path), flags))
    return builds


def build_for_file(file: str, builds: dict[str, CompileSettings], folder: Path) -> CompileSettings:
    if file.endswith(".c"):  # a C file includes only gossamer.h
        return CompileSettings(file, ("-std=c23", f"-I{ROOT}/engine/c"))
    if file.startswith("examples/"):  # a separate project, which includes the library's headers
        torch = (flag for flag in builds["models/model.cpp"].flags if not flag.startswith("-I"))
        return CompileSettings(file, (*torch, f"-I{folder}/include", *TORCH_FIRST))
    if file.startswith(("tests/fuzz/", "engine/c/highway_targets")):  # compiled by the preset asan, or for a wheel
        return CompileSettings(file, ("-std=c++23", f"-I{ROOT}"))
    if file not in builds:
        sys.exit(f"{file}: no target of {folder} compiles it")
    build = builds[file]
    if re.search(r"^#include <(torch/|ATen/ops/|ATen/ATen\.h)", (ROOT / file).read_text(), re.M):
        return CompileSettings(build.group, build.flags + TORCH_FIRST)
    return build


class Checker:
    def __init__(self, files: list[str], everything: bool) -> None:
        self.files = set(files)
        self.options = ["--quiet", "--warnings-as-errors=*", f"--config-file={ROOT}/.clang-tidy", "--header-filter=.*"]
        if not everything:
            self.options.append("--checks=" + ",".join("-" + check for check in SLOW_CHECKS))
        self.version = subprocess.check_output([CLANG_TIDY, "--version"], text=True)

    def mark(self, unit: str, flags: tuple[str, ...]) -> Path | None:
        """Returns the file that marks a group as clean, named by a hash of the tool, checks, flags and sources."""
        listed = subprocess.run(["clang-22", *flags, "-M", unit], capture_output=True, text=True)
        if listed.returncode != 0:
            return None
        sources = sorted({name.removeprefix(f"{ROOT}/") for name in listed.stdout.split()[1:]} - {"\\", unit})
        settings = [self.version, *self.options, *flags, *(name for name in sources if name in self.files)]
        digest = hashlib.sha256(" ".join(settings).replace(str(ROOT), "").encode())
        for name in [".clang-tidy", *sources]:
            digest.update((ROOT / name).read_bytes())
        return REMEMBERED / digest.hexdigest()

    def passes_clang_tidy(self, build: CompileSettings, group: list[str]) -> bool:
        with tempfile.NamedTemporaryFile("w", suffix=Path(group[0]).suffix) as unit:
            unit.writelines(f'#include "{ROOT / file}"\n' for file in group)
            unit.flush()
            mark = self.mark(unit.name, build.flags)
            if mark is None or not mark.exists():
                shown = json.dumps([{"name": "/" + file} for file in self.files])
                done = subprocess.run([CLANG_TIDY, *self.options, "--line-filter=" + shown, unit.name, "--",
                                       *build.flags], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
                if done.returncode != 0:
                    print(done.stdout, flush=True)
                    return False
        if mark is not None:
            mark.touch()
        return True


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--all", action="store_true", help="with the slowest checks")
    parser.add_argument("build", type=lambda folder: Path(folder).resolve())
    parser.add_argument("files", nargs="+")
    arguments = parser.parse_args()

    REMEMBERED.mkdir(parents=True, exist_ok=True)
    for mark in REMEMBERED.iterdir():
        if mark.stat().st_mtime < time.time() - REMEMBERED_SECONDS:
            mark.unlink(missing_ok=True)
    builds = read_builds(arguments.build)
    groups: dict[CompileSettings, list[str]] = {}
    for file in arguments.files:
        if file.endswith((".c", ".cpp")):
            groups.setdefault(build_for_file(file, builds, arguments.build), []).append(file)
    checker = Checker(arguments.files, arguments.all)
    longest_first = sorted(groups, key=lambda build: -len(groups[build]))
    with ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        clean = list(pool.map(lambda build: checker.passes_clang_tidy(build, groups[build]), longest_first))
    return 0 if all(clean) else 1


if __name__ == "__main__":
    sys.exit(main())
