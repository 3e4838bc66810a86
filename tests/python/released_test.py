"""Scripts and runs that worked with the released commits still work. Their files are in tests/released."""
import functools
import importlib.util
import inspect
import json
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

import gossamer

ROOT = pathlib.Path(__file__).resolve().parents[2]
RELEASED = ROOT / "tests" / "released"
Parameter = inspect.Parameter


def lines_of(path):
    return path.read_text(encoding="utf-8").splitlines()


def released_names(stored):
    """Returns the arguments of each public name, in order."""
    return {name: arguments for name, *arguments in map(str.split, lines_of(stored / "python_api.txt"))}


def package_of(name):
    """Returns the package that a name needs besides NumPy, if any."""
    return {"torch": "torch", "flower": "flwr"}.get(name.split(".")[1])


class Release:
    def setUp(self):
        self.stored = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / self.commit
        shutil.copytree(RELEASED / self.commit, self.stored)

    def run_script(self, *words):
        script = subprocess.run([sys.executable, *words], cwd=self.stored, capture_output=True, text=True, timeout=120)
        self.assertEqual(script.returncode, 0, script.stderr)
        return script.stdout.splitlines()

    def test_the_script_resumes_its_run(self):
        self.assert_resumes(RELEASED / "loop.py", self.stored / "python")

    def assert_resumes(self, script, run):
        stored = [json.loads(line) for line in lines_of(run / "metrics.jsonl")]
        self.assertEqual(self.run_script(script, run, "8", "resume"), lines_of(run / "after-8.txt"))
        # A run that began anew would print the same, but its rounds would have other times.
        for old, new in zip(stored, gossamer.Run(run).records):
            self.assertEqual(old, {field: new.get(field) for field in old})

    def test_the_names_keep_their_arguments(self):
        self.check_names(None)

    @unittest.skipUnless(importlib.util.find_spec("torch"), "torch is not installed")
    def test_the_names_for_pytorch_keep_their_arguments(self):
        self.check_names("torch")

    @unittest.skipUnless(importlib.util.find_spec("flwr"), "flwr is not installed")
    def test_the_names_for_flower_keep_their_arguments(self):
        self.check_names("flwr")

    def check_names(self, package):
        names = {name: arguments for name, arguments in released_names(self.stored).items()
                 if package_of(name) == package}
        self.assertTrue(names)
        for name, arguments in names.items():
            with self.subTest(name):
                found = functools.reduce(getattr, name.split(".")[1:], gossamer)
                if arguments or inspect.isfunction(found):
                    self.check_arguments(found, arguments)

    def check_arguments(self, function, released):
        """A new argument must be optional, and must not move a released one to another position."""
        parameters = [one for one in inspect.signature(function).parameters.values() if one.name != "self"]
        self.assertEqual([one.name for one in parameters if one.name in released], released)
        positional = [one.name for one in parameters if one.kind <= Parameter.VAR_POSITIONAL]
        self.assertEqual(positional, sorted(positional, key=lambda name: name not in released))
        for one in parameters:
            if one.name not in released and one.kind not in (Parameter.VAR_POSITIONAL, Parameter.VAR_KEYWORD):
                self.assertIsNot(one.default, Parameter.empty, f"{one.name} is new and required")


class Commit1b86fe9(Release, unittest.TestCase):
    commit = "1b86fe9"


class CommitE41dd70c(Release, unittest.TestCase):
    commit = "e41dd70c"

    @unittest.skipUnless(importlib.util.find_spec("torch"), "torch is not installed")
    def test_data_parallel_training_goes_on_from_its_checkpoint(self):
        self.assertEqual(self.run_script("ddp.py"), lines_of(self.stored / "ddp.txt"))
        script = self.stored / "ddp.py"
        text = script.read_text().replace("rank=0,", 'config={"compression.up": "powersgd"}, rank=0,')
        self.assertIn("powersgd", text)
        script.write_text(text)
        self.assertEqual(self.run_script("ddp.py"), lines_of(self.stored / "ddp.txt"))


class CommitBa1adabc(Release, unittest.TestCase):
    commit = "ba1adabc"

    def test_a_strategy_goes_on_with_its_state(self):
        self.assert_resumes("strategy.py", self.stored / "strategy")


class Commit9c9de6eb(Release, unittest.TestCase):
    commit = "9c9de6eb"


class CommitDf956d1b(Release, unittest.TestCase):
    commit = "df956d1b"

    def test_a_strategy_goes_on_with_its_state(self):
        self.assert_resumes(RELEASED / "ba1adabc" / "strategy.py", self.stored / "strategy")


class Commit5cf4e0fb(CommitDf956d1b):
    commit = "5cf4e0fb"


if __name__ == "__main__":
    unittest.main()
