#!/usr/bin/python3
"""Refuses code that compares a central setting with a literal, since a forgotten or misspelt case would go unnoticed.

It checks all sources outside tests/. A file of scripts/exempt_files.sh may keep the comparisons that it had.
"""
from __future__ import annotations

import re
import subprocess
import sys
from collections import Counter
from pathlib import Path

CPP_PREDICATES = "core/settings/run_kind.h"
PYTHON_PREDICATES = "python/gossamer/run_kind.py"
SETTINGS = ("privacy.mechanism", "privacy.placement", "privacy.secure_aggregation", "topology.name", "sync.pull",
            "compression.up", "server.evaluate")

READ = (r'(?:text\(|raw\(|member\.setting\(|\[)\s*"(?P<setting>' + "|".join(map(re.escape, SETTINGS))
        + r')"\s*[)\]]')
READER = r"[\w.()>-]*"
LITERAL = r'"(?P<value>[^"\n]*)"'
EQUALS = r"\s*[!=]=\s*"


def git(*arguments: str) -> str:
    return subprocess.run(["git", *arguments], capture_output=True, text=True).stdout


def setting_comparisons(source: str) -> list[tuple[int, str, str]]:
    """Returns the offset, setting and value of each comparison, also of those through a local variable."""
    if not re.search(READ, source):
        return []
    found = [(match.start(), match["setting"], match["value"])
             for pattern in (READ + EQUALS + LITERAL, LITERAL + EQUALS + READER + READ)
             for match in re.finditer(pattern, source)]
    for variable in re.finditer(rf"\b(?P<name>\w+)\s*=\s*{READER}{READ}[;,\n]", source):
        rest_of_function = re.split(r"\n}|\n *def ", source[variable.end():])[0]
        found += [(variable.end() + match.start(), variable["setting"], match["value"])
                  for match in re.finditer(rf"(?<![\w.]){variable['name']}{EQUALS}{LITERAL}", rest_of_function)]
    return sorted(found)


def new_comparison_findings(name: str, exempt: dict[str, str]) -> list[str]:
    source = Path(name).read_text()
    found = setting_comparisons(source)
    before = setting_comparisons(git("show", exempt[name])) if found and name in exempt else []
    added = Counter(one[1:] for one in found) - Counter(one[1:] for one in before)
    predicates = PYTHON_PREDICATES if name.endswith(".py") else CPP_PREDICATES
    return [f'{name}:{len(source[:offset + 1].splitlines())}: {setting} is compared with "{value}"; '
            f"use a predicate of {predicates}" for offset, setting, value in found if (setting, value) in added]


def main() -> int:
    listed = subprocess.check_output(["scripts/exempt_files.sh"], text=True)
    exempt = dict(line.split("\t") for line in listed.splitlines())
    names = git("ls-files", "--cached", "--others", "--exclude-standard", "*.h", "*.cpp", "*.cu", "python/*.py",
                ":!tests", f":!{CPP_PREDICATES}", f":!{PYTHON_PREDICATES}").splitlines()
    lines = [line for name in names if Path(name).is_file() for line in new_comparison_findings(name, exempt)]
    for line in lines:
        print(line)
    return 1 if lines else 0


if __name__ == "__main__":
    sys.exit(main() if len(sys.argv) == 1 else __doc__)
