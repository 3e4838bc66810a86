#!/usr/bin/env python3
"""Puts the tables and pictures of a report into docs/results.md and experiments/results/.

    gossamer experiment report --out DIR && experiments/publish.py DIR

The text between <!-- experiment NAME [PICTURE] --> and <!-- end --> is replaced if DIR has that experiment.
"""

import pathlib
import re
import shutil
import sys

ROOT = pathlib.Path(__file__).resolve().parent.parent
BLOCK = re.compile(r"(<!-- experiment (\w+)(?: (\w+))? -->\n).*?(<!-- end -->)", re.DOTALL)


def replaced(block: re.Match[str], report: pathlib.Path) -> str:
    begin, name, picture, end = block.groups()
    results = report / name / "results.md"
    if not results.exists():
        return block.group()
    text = results.read_text(encoding="utf-8")
    if picture and (drawn := report / name / f"{picture}.svg").exists():
        shutil.copyfile(drawn, ROOT / "experiments" / "results" / f"{name}.svg")
        text += f"\n![{name}](../experiments/results/{name}.svg)\n"
    print(name)
    return f"{begin}\n{text}\n{end}"


def main() -> None:
    if len(sys.argv) != 2 or not (report := pathlib.Path(sys.argv[1])).joinpath("index.html").exists():
        sys.exit("usage: experiments/publish.py DIR, a folder that gossamer experiment report has written")
    page = ROOT / "docs" / "results.md"
    text = BLOCK.sub(lambda block: replaced(block, report), page.read_text(encoding="utf-8"))
    page.write_text(text, encoding="utf-8")


if __name__ == "__main__":
    main()
