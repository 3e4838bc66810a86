"""Follows docs/paper.md."""
import csv
import shutil
import sys
import unittest

from pages import PageTest

try:
    import torch
except ImportError:
    torch = None


@unittest.skipUnless(torch and torch.__version__ >= "2.9", "PyTorch 2.9 or newer is not installed")
class Paper(PageTest):
    def setUp(self):
        super().setUp()
        self.add_tool("python3", sys.executable)
        page = self.page("docs/paper.md")
        for info in "python net.py", "python fedexp.py", "experiment methods.experiment", "latex page.tex":
            self.save(page, info)
        self.at_clients = page.block("python").strip()
        self.shell(page.command("python3 net.py"))
        self.command = page.command("gossamer experiment")

    def means(self):
        with (self.top / "paper/main-means.csv").open() as file:
            return {row["method"]: float(row["final test_accuracy mean"]) for row in csv.DictReader(file)}

    def test_four_methods_are_tuned_for_a_page(self):
        self.assertNotIn("same weights", self.shell(self.command))
        self.assertEqual([name for name, mean in self.means().items() if mean > 0.6], ["fedavg", "scaffold", "fedexp"])
        if not shutil.which("pdflatex"):
            self.skipTest("pdflatex is not installed")
        self.assertIn("(1 page", self.shell("pdflatex -interaction=nonstopmode page.tex"))

    def test_the_script_takes_epochs_and_evaluation_at_the_clients(self):
        script = self.top / "fedexp.py"
        script.write_text(script.read_text().replace("evaluate=test", self.at_clients))
        changes = ("each.method=fedavg,fedexp client.lr=0.1 client.local_steps=0 server.evaluate=clients "
                   "model.file=net1.pt2")
        said = self.shell(f"{self.command} --seeds 2 --set '{changes}'")
        self.assertIn("All seeds begin with the same weights, those of net1.pt2", said)
        self.assertNotIn("samples differ", said)
        self.assertGreater(self.means()["fedexp"], 0.5)


if __name__ == "__main__":
    unittest.main()
