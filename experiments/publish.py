#!/usr/bin/env python3
"""Puts the tables, verdicts and pictures of a report into docs/results.md and experiments/results/.

    gossamer experiment report --out DIR && experiments/publish.py DIR

The text between <!-- experiment NAME: SWEEP... [PICTURE.svg] --> and <!-- end --> is replaced if DIR has that
experiment.
"""

import csv
import itertools
import pathlib
import re
import shutil
import sys

ROOT = pathlib.Path(__file__).resolve().parent.parent
RESULTS = ROOT / "experiments" / "results"
BLOCK = re.compile(r"(<!-- experiment (\w+): ([\w. ]+) -->\n).*?(<!-- end -->)", re.DOTALL)
CASE = re.compile(r" \((.*)\)$")  # a claim with an open axis has one verdict per value

Row = dict[str, str]


def rows_in(path: pathlib.Path) -> list[Row]:
    with path.open(newline="", encoding="utf-8") as file:
        return list(csv.DictReader(file))


def verdict_parts(verdicts: list[Row]) -> list[str]:
    """Cases of a claim that hold share a row; every other case has its own. Claims without a paper that hold in all
    cases share a line."""
    rows, own = [], []
    for claim, group in itertools.groupby(verdicts, lambda row: CASE.sub("", row["claim"])):
        cases = list(group)
        holding = [row for row in cases if row["verdict"] == "holds"]
        if holding == cases and not cases[0]["paper"]:
            own.append(claim)
            continue
        if len(holding) > 1:
            rows.append(f"| {claim} | {cases[0]['paper']} | {len(holding)} of {len(cases)} cases | holds |")
            cases = [row for row in cases if row not in holding]
        rows += ["| " + " | ".join(row.values()) + " |" for row in cases]
    table = ["\n".join(["| claim | paper | measured | verdict |", "| --- | --- | --- | --- |", *rows])] if rows else []
    return table + (["Claims of our own that hold: " + ". ".join(own) + "."] if own else [])


def write_runs(folder: pathlib.Path) -> None:
    """One row per run of all sweeps."""
    runs = [{"sweep": table.stem, **row} for table in sorted(folder.glob("*.md"))
            if table.with_suffix(".csv").exists() for row in rows_in(table.with_suffix(".csv"))]
    columns = [name for name in dict.fromkeys(itertools.chain(*runs)) if name != "folder"]
    with (RESULTS / f"{folder.name}.csv").open("w", newline="", encoding="utf-8") as file:
        writer = csv.DictWriter(file, columns, extrasaction="ignore", lineterminator="\n")
        writer.writeheader()
        writer.writerows(runs)


def replaced(block: re.Match[str], report: pathlib.Path) -> str:
    begin, name, shown, end = block.groups()
    folder = report / name
    if not (folder / "results.md").exists():
        return block.group()
    command = (folder / "results.md").read_text(encoding="utf-8").splitlines()[0].removeprefix("Command: ")
    pictures = [word for word in shown.split() if word.endswith(".svg")]
    parts = [(folder / f"{sweep}.md").read_text(encoding="utf-8").strip()
             for sweep in shown.split() if sweep not in pictures]
    parts[0] = f"`{command}`. {parts[0]}"
    parts += verdict_parts(rows_in(folder / "verdicts.csv"))
    for picture in pictures:
        shutil.copyfile(folder / picture, RESULTS / f"{name}.svg")
        parts.append(f"![{name}](../experiments/results/{name}.svg)")
    write_runs(folder)
    print(name)
    return begin + "\n" + "\n\n".join(parts) + "\n\n" + end


def main() -> None:
    if len(sys.argv) != 2 or not (report := pathlib.Path(sys.argv[1])).joinpath("index.html").exists():
        sys.exit("usage: experiments/publish.py DIR, a folder that gossamer experiment report has written")
    page = ROOT / "docs" / "results.md"
    text = BLOCK.sub(lambda block: replaced(block, report), page.read_text(encoding="utf-8"))
    page.write_text(text, encoding="utf-8")


if __name__ == "__main__":
    main()
