#!/usr/bin/env python3
"""Puts the tables, verdicts and pictures of a report into experiments/results/ and its README.md.

    gossamer experiment report --out DIR && experiments/publish.py DIR

The text between <!-- experiment NAME: [PICTURE.svg...] SWEEP... --> and <!-- end --> is replaced if DIR has that
experiment.
"""

import csv
import itertools
import pathlib
import re
import shutil
import sys

RESULTS = pathlib.Path(__file__).resolve().parent / "results"
BLOCK = re.compile(r"(<!-- experiment (\w+): ([\w. ]+) -->\n).*?(<!-- end -->)", re.DOTALL)
CASE = re.compile(r" \((.*)\)$")  # the " (VALUE)" of a claim that is judged once per value of a swept setting
VERDICTS = "| claim | paper | measured | verdict |\n| --- | --- | --- | --- |\n"

Row = dict[str, str]


def read_csv_rows(path: pathlib.Path) -> list[Row]:
    with path.open(newline="", encoding="utf-8") as file:
        return list(csv.DictReader(file))


def verdict_table(results: str) -> str:
    """Shortens the claims of a report: cases that hold share a row, which also counts those that were not run."""
    verdicts = [line[2:-2].split(" | ") for line in results.partition(VERDICTS)[2].splitlines()]
    rows = []
    for claim, group in itertools.groupby(verdicts, lambda row: CASE.sub("", row[0])):
        cases = list(group)
        holding = [row for row in cases if row[3] == "holds"]
        if len(holding) > 1:
            rows.append([claim, cases[0][1], f"{len(holding)} of {len(cases)} cases", "holds"])
            cases = [row for row in cases if row not in holding]
        rows += cases
    return VERDICTS + "\n".join(f"| {' | '.join(row)} |" for row in rows) if rows else ""


def write_runs_csv(folder: pathlib.Path) -> None:
    """Writes a CSV file with one row per run of all sweeps."""
    runs = [{"sweep": table.stem, **row} for table in sorted(folder.glob("*.md"))
            if table.with_suffix(".csv").exists() for row in read_csv_rows(table.with_suffix(".csv"))]
    columns = [name for name in dict.fromkeys(itertools.chain(*runs)) if name != "folder"]
    with (RESULTS / f"{folder.name}.csv").open("w", newline="", encoding="utf-8") as file:
        writer = csv.DictWriter(file, columns, extrasaction="ignore", lineterminator="\n")
        writer.writeheader()
        writer.writerows(runs)


def regenerate_block(block: re.Match[str], report: pathlib.Path) -> str:
    begin, name, shown, end = block.groups()
    folder = report / name
    if not (folder / "results.md").exists():
        return block.group()
    results = (folder / "results.md").read_text(encoding="utf-8")
    command = results.splitlines()[0].removeprefix("Command: ")
    parts = [f"```sh\n{command}\n```"]
    for number, word in enumerate(shown.split()):
        if word.endswith(".svg"):
            picture = f"{name}_{word}" if number else f"{name}.svg"
            shutil.copyfile(folder / word, RESULTS / picture)
            parts.append(f"![Results of {name}]({picture})")
        else:
            parts.append((folder / f"{word}.md").read_text(encoding="utf-8").strip())
    parts.append(verdict_table(results))
    write_runs_csv(folder)
    print(name)
    return begin + "\n" + "\n\n".join(filter(None, parts)) + "\n\n" + end


def main() -> None:
    if len(sys.argv) != 2 or not (report := pathlib.Path(sys.argv[1])).is_dir():
        sys.exit("usage: experiments/publish.py DIR, a folder that gossamer experiment report has written")
    page = RESULTS / "README.md"
    text = page.read_text(encoding="utf-8")
    if not any((report / block[2] / "results.md").exists() for block in BLOCK.finditer(text)):
        sys.exit(f"{report} has no folder of an experiment that {page} shows; "
                 "give a folder that gossamer experiment report has written")
    page.write_text(BLOCK.sub(lambda block: regenerate_block(block, report), text), encoding="utf-8")


if __name__ == "__main__":
    main()
