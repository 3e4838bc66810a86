"""Runs the first scripts of the Python guides, and compares their output with the page's."""

import importlib.util
import re
import unittest

from pages import ADDRESS, PageTest


@unittest.skipUnless(importlib.util.find_spec("torch"), "not installed: torch")
class Guides(PageTest):
    def run_script(self, file, script, command):
        (self.top / file).write_text("import torch\ntorch.manual_seed(0)\n" + ADDRESS.sub(self.address, script))
        said = self.shell(command)
        self.assertNotIn("Traceback", said)  # `wait` hides exit codes
        return said

    def assert_figure(self, pattern, said, shown, delta):
        self.assertRegex(said, pattern)
        found, expected = (float(re.search(pattern, text)[1]) for text in (said, shown.text))
        self.assertAlmostEqual(found, expected, delta=delta)

    def test_a_server_and_two_sites(self):
        script, command, shown = self.code("python")[:3]
        said = self.run_script("federate.py", script.text, command.text)
        self.assert_figure(r"runs/run: 20 rounds, test_accuracy ([\d.]+)", said, shown, 0.03)

    def test_a_simulation(self):
        definitions = self.code("python")[0].text.partition("address = ")[0]
        script, shown = self.code("python_simulation")[:2]
        said = self.run_script("simulate.py", definitions + script.text, "python simulate.py")
        self.assert_figure(r"test_accuracy: ([\d.]+)", said, shown, 0.03)

    def test_data_parallel_training(self):
        script, command, shown = self.code("data_parallel")[:3]
        said = self.run_script("my_script.py", script.text, command.text)
        self.assert_figure(r"80 steps, accuracy (\d+)%", said, shown, 3)


if __name__ == "__main__":
    unittest.main()
