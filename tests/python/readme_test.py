"""The README's Python example, as it stands."""
import json
import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path


def example():
    readme = (Path(__file__).resolve().parents[2] / "README.md").read_text(encoding="utf-8")
    return re.search(r"^```python first\.py\n(.*?)^```$", readme, re.MULTILINE | re.DOTALL)[1]


class Readme(unittest.TestCase):
    def test_the_example_learns_and_draws_its_curve(self):
        with tempfile.TemporaryDirectory() as folder:
            Path(folder, "first.py").write_text(example(), encoding="utf-8")
            curve = subprocess.check_output([sys.executable, "first.py"], cwd=folder, text=True)
            metrics, = Path(folder).glob("runs/*/metrics.jsonl")
            records = [json.loads(line) for line in metrics.read_text(encoding="utf-8").splitlines()]
        print(curve)
        self.assertIn("accuracy", curve)
        self.assertGreater(len(curve.splitlines()), 8)
        self.assertLess(records[0]["test_accuracy"], 0.8)
        self.assertGreater(records[-1]["test_accuracy"], 0.9)
        self.assertLess(records[-1]["bytes_up"], records[-1]["bytes_down"] / 5)


if __name__ == "__main__":
    unittest.main()
