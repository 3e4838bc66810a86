"""Follows the pages of "Get started". The README is in readme_test.py, the hospitals in tests/integration."""
import importlib.util
import json
import re
import shutil
import sys
import unittest

import gossamer
from pages import LIMIT_S, LONGER_TESTS, ROOT, Page, PageTest
from tutorial_notebook import NOTEBOOK, notebook_text


def needs(*packages):
    missing = [name for name in packages if importlib.util.find_spec(name) is None]
    return unittest.skipIf(missing, f"not installed: {', '.join(missing)}")


class Accounting(PageTest):
    def test_pages_without_a_test_have_nothing_to_run(self):
        for name in ("docs/README.md", "docs/comparison.md", "examples/python/README.md"):
            self.page(name)

    def test_longer_tests_have_the_commands_that_are_left_to_them(self):
        for command, (file, text) in LONGER_TESTS.items():
            with self.subTest(command):
                lines = (ROOT / file).read_text(encoding="utf-8").splitlines()
                self.assertTrue(any(text in line and not line.lstrip().startswith("#") for line in lines), file)

    def test_a_part_that_no_test_takes_is_reported(self):
        (self.top / "page.md").write_text("```sh\nscripts/test.sh  # long\nfirst \\\n  part\nsecond\n```\n\n"
                                          "```python\npass\n```\n\n```text\noutput\n```\n\nIndented:\n\n    third\n")
        page = Page("page.md", self.top)
        self.assertEqual(page.command("first").split(), ["first", "part"])
        self.assertEqual(page.left(), ["second", "line 9: ```python", "line 18: ```"])

    def test_a_failed_command_fails_the_test_while_another_still_runs(self):
        self.start("tail -f /dev/null &")
        with self.assertRaisesRegex(AssertionError, "(?s)exit code 3.*reason"):
            self.shell("printf rea%s son; exit 3")


class Install(PageTest):
    def test_both_parts_print_their_version(self):
        page = self.page("docs/install.md")
        self.assertEqual(self.shell(page.command("python -c")).strip(), gossamer.__version__)
        (self.top / "build/release").mkdir(parents=True)
        shutil.move(self.tools / "gossamer", self.top / "build/release")
        said = self.shell(f"{page.command('export PATH')}\n{page.command('gossamer --version')}")
        self.assertEqual(said.splitlines()[0], f"gossamer {gossamer.__version__}")
        self.assertRegex(said, r"(?s)\nbuilt with libtorch \d.*\nbuilt with ZeroMQ\n")


class PyTorch(PageTest):
    def test_the_notebook_is_the_page(self):
        self.assertEqual(NOTEBOOK.read_text(encoding="utf-8"), notebook_text(), "run tests/python/tutorial_notebook.py")

    def execute(self):
        """Returns the notebook's code cells, after this Python has run them as a Jupyter kernel."""
        import nbclient
        import nbformat
        from jupyter_client import AsyncKernelManager, kernelspec

        (self.tools / "python3").mkdir()
        (self.tools / "python3/kernel.json").write_text(json.dumps({
            "argv": [sys.executable, "-m", "ipykernel_launcher", "-f", "{connection_file}"], "language": "python",
            "display_name": "test", "env": {"IPYTHONDIR": str(self.tools / "ipython")}}))
        kernel = AsyncKernelManager(kernel_spec_manager=kernelspec.KernelSpecManager(kernel_dirs=[str(self.tools)]),
                                    kernel_name="python3", transport="ipc", ip=str(self.tools / "kernel"))
        notebook = nbformat.read(NOTEBOOK, as_version=4)
        nbformat.validate(notebook)
        client = nbclient.NotebookClient(notebook, kernel, timeout=LIMIT_S, startup_timeout=LIMIT_S)
        client.execute(cwd=str(self.top), cleanup_kc=True)
        return [cell for cell in notebook.cells if cell.cell_type == "code"]

    @needs("torch", "sklearn", "matplotlib", "nbclient", "ipykernel")
    def test_the_notebook_gives_the_results_that_the_page_states(self):
        page = self.page("docs/pytorch.md")
        cells = self.execute()
        for cell in cells:
            self.assertEqual(cell.source + "\n", page.block("python"))
        said = "".join(output.get("text", "") for cell in cells for output in cell.outputs)
        print(said)
        plain, small = (gossamer.Run(self.top / "runs" / name).summary for name in ("run", "one_bit"))
        self.assertGreater(100 * plain["final_test_accuracy"], page.figure(r"ends above (\d+)%"))
        self.assertGreater(100 * small["final_test_accuracy"], page.figure(r"again above (\d+)%"))
        self.assertGreaterEqual(plain["bytes_up"] / small["bytes_up"], page.figure(r"at least (\d+) times smaller"))
        for summary in (plain, small):
            self.assertIn(f"accuracy {summary['final_test_accuracy']:.1%}", said)
        self.assertTrue((self.top / "accuracy.png").is_file())


class TwoMachines(PageTest):
    @needs("torch", "sklearn")
    @unittest.skipUnless(shutil.which("mpirun"), "mpirun is missing")
    def test_the_page(self):
        page = self.page("docs/two_machines.md")
        self.train_on_two_machines(page)
        self.run_in_three_ways(page)

    def train_on_two_machines(self, page):
        """Each machine is a folder, and B has only the files that the page gives it."""
        a, b = self.top / "a", self.top / "b"
        a.mkdir()
        for name in ("task.py", "server.py", "client.py"):
            self.save(page, f"python {name}", a)
        self.shell(page.command('python -c "import gossamer; gossamer.keygen'), a)
        for name in ("task.py", "client.py", *re.search(r"Copy `(\S+)` and `(\S+)`", page.text).groups()):
            (b / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(a / name, b / name)
        self.start(page.command("python server.py &"), a)
        self.start(page.command("python client.py 0"), a)
        self.start(page.command("python client.py 1"), b)
        said = self.finish()[0]
        print(said)
        self.assertGreater(100 * float(re.search(r"20 rounds, test_accuracy ([\d.]+)", said)[1]),
                           page.figure(r"accuracy above (\d+)%"))
        self.assertEqual({record["clients"] for record in gossamer.Run(a / "runs/run").records}, {2})
        self.assertEqual(tensors_in(a / "final.pt"), tensors_in(b / "final.pt"))

    def run_in_three_ways(self, page):
        self.save(page, "ini first.ini")
        self.shell(page.command("gossamer simulate"))
        self.shell(page.command("mpirun"))
        for role in ("server", "client", "client"):
            self.start(page.command(f"gossamer {role}"))
        self.finish()
        runs = [gossamer.Run(self.top / "runs" / name) for name in ("first", "first-2", "first-3")]
        self.assertEqual(len({run.model_sha256 for run in runs}), 1)
        self.assertGreater(runs[0].summary["final_test_accuracy"], 0.5)


def tensors_in(file):
    import torch
    return {name: tensor.tolist() for name, tensor in torch.load(file).items()}


if __name__ == "__main__":
    unittest.main()
