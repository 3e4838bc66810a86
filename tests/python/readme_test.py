"""The README's example, as it stands. It needs only the package, so tests/scripts/wheel_test.sh runs it too."""
import json
import unittest

from pages import ROOT, Page, PageTest


def example():
    return Page("README.md").block("python first.py")


class Readme(PageTest):
    def test_the_example_learns_and_draws_its_curve(self):
        page = self.page("README.md")
        self.assertEqual(page.block("cpp main.cpp"), (ROOT / "examples/own_module/main.cpp").read_text())
        self.save(page, "python first.py")
        curve = self.shell(page.command("python first.py"))
        metrics, = self.top.glob("runs/*/metrics.jsonl")
        records = [json.loads(line) for line in metrics.read_text(encoding="utf-8").splitlines()]
        print(curve)
        self.assertIn("accuracy", curve)
        self.assertGreater(len(curve.splitlines()), 8)
        self.assertLess(records[0]["test_accuracy"], 0.8)
        self.assertGreater(100 * records[-1]["test_accuracy"], page.figure(r"accuracy above (\d+)%"))
        self.assertLess(records[-1]["bytes_up"], records[-1]["bytes_down"] / 5)


if __name__ == "__main__":
    unittest.main()
