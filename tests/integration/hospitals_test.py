#!/usr/bin/python3
"""Runs the commands of docs/hospitals.md on invented files of the same form."""

import csv
import json
import pathlib
import random
import re
import shutil
import sys
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests/python"))
from pages import PageTest  # noqa: E402

# Name, rows, share of the sick, and the columns that it seldom measures.
SITES = (("cleveland", 150, .45, ()), ("hungarian", 140, .35, (10, 11, 12)), ("switzerland", 60, .9, (5, 11, 12)),
         ("va", 100, .75, (3, 7, 11)))
# Per column: the mean of the healthy, that of the sick, and the deviation.
FINDINGS = ((48, 58, 8), (.6, .9, .4), (2.5, 3.6, .8), (128, 136, 18), (230, 250, 50), (.1, .2, .3), (.5, .7, .8),
            (155, 125, 22), (.1, .6, .4), (.4, 1.5, .9), (1.4, 2, .6), (.3, 1.1, .8), (3.8, 6, 1.6))


def write_hospitals(folder):
    folder.mkdir()
    draw = random.Random(5)
    for name, rows, share, gaps in SITES:
        with (folder / f"processed.{name}.data").open("w") as file:
            for _ in range(rows):
                sick = draw.random() < share
                fields = ["?" if i in gaps and draw.random() < .8 else
                          round(abs(draw.gauss(finding[sick], finding[2])), 1 if i == 9 else None)
                          for i, finding in enumerate(FINDINGS)]
                grade = 1 if name == "hungarian" else draw.randint(1, 4)
                print(*fields, grade * sick, sep=",", file=file)


class Page(PageTest):
    def run_commands(self):
        """Returns the output of the last command."""
        page = self.page("docs/hospitals.md")
        page.command("scripts/get_data.sh heart heart")  # get_data_test.sh runs it
        self.shell(page.command("gossamer init heart"))
        config = self.top / "heart.ini"
        text, edits = re.subn(r"(?m)^# merge_classes.*\n", page.block("ini"), config.read_text())
        self.assertEqual(edits, 1)
        config.write_text(text)
        for command in ("init heart/", "simulate", "keygen"):
            self.shell(page.command(f"gossamer {command}"))
        for role in ("server", *["client"] * len(SITES)):
            self.start(page.command(f"gossamer {role}"))
        self.finish()
        shutil.rmtree(self.top / "heart")
        config.unlink()
        self.save(page, "text new.csv")
        return self.shell(page.command("gossamer predict"))

    def follow_page(self):
        """Checks the promises of the page, and returns the fleet's summary."""
        said = self.run_commands()
        simulated, fleet = (json.loads((self.top / "runs" / name / "summary.json").read_text())
                            for name in ("heart", "fleet"))
        self.assertEqual(sorted(simulated["sites"]), [f"processed.{site[0]}" for site in SITES])
        self.assertEqual(fleet["sites"], simulated["sites"])
        self.assertEqual(fleet["model_sha256"], simulated["model_sha256"])
        rows = csv.DictReader(line for line in said.splitlines() if not line.startswith("gossamer:"))
        self.assertEqual([row["class"] for row in rows], ["disease", "healthy"])
        return fleet


class Hospitals(Page):
    def test_the_page_leads_from_four_files_to_a_prediction(self):
        write_hospitals(self.top / "heart")
        self.assertGreater(self.follow_page()["final_test_mean_site_auc"], .9)


if __name__ == "__main__":
    unittest.main()
