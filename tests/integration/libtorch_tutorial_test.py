"""Follows the tutorial for C++, with an installation of the build."""
import json
import os
import re
import sys
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "python"))
from pages import ROOT, PageTest  # noqa: E402

EXAMPLE = ROOT / "examples/own_module"


class Tutorial(PageTest):
    def test_the_cnn_learns_alone_simulated_and_under_mpirun(self):
        page = self.page("docs/libtorch.md")
        (self.top / "examples").symlink_to(ROOT / "examples")
        (self.top / "build").mkdir()
        (self.top / "build/release").symlink_to(os.environ["GOSSAMER_BUILD"])
        self.assertEqual(page.block("cpp main.cpp"), (EXAMPLE / "main.cpp").read_text())
        self.assertEqual(page.block("ini stripes.ini"), (EXAMPLE / "stripes.ini").read_text())
        for step in ("cmake --install", "cmake -S", "cmake --build"):
            self.shell(page.command(step))
        least = page.figure(r"above (\d+)%")
        self.assertGreater(float(re.search(r"([\d.]+)%", self.shell(page.command("build/own/plain")))[1]), least)
        for step in ("build/own/own_module simulate", "mpirun", "mpirun", "build/own/own_module evaluate"):
            self.shell(page.command(step))
        simulated, ranks, ring = (json.loads((self.top / "runs" / name / "summary.json").read_text())
                                  for name in ("stripes", "stripes-2", "stripes-3"))
        self.assertEqual(ranks["model_sha256"], simulated["model_sha256"])
        for summary in (simulated, ring):
            self.assertGreater(100 * summary["final_test_accuracy"], least)

    def test_the_methods_of_the_library_guide_learn(self):
        (self.top / "examples").symlink_to(ROOT / "examples")
        self.shell(f"cmake --install {os.environ['GOSSAMER_BUILD']} --prefix build/installed")
        guide = (ROOT / "docs/library.md").read_text()
        self.shell(re.search(r"```sh\n(cmake -S examples/own_method.*?)```", guide, re.DOTALL)[1])
        (summary,) = self.top.glob("runs/*/summary.json")
        self.assertGreater(json.loads(summary.read_text())["final_test_accuracy"], 0.5)


if __name__ == "__main__":
    unittest.main()
