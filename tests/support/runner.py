"""Runs a file of tests, and writes a line per test to the file GOSSAMER_TEST_REPORT, in the form of
tests/support/main.cpp. ctest alone would count a file of skipped tests as passed.

    runner.py FILE [arguments of unittest]

GOSSAMER_TEST_CASES  only these tests: patterns for CLASS.METHOD, with colons between them
"""
import atexit
import ctypes
import gc
import os
import random
import runpy
import sys
import tempfile
import time
import unittest

STATES = os.environ.get("GOSSAMER_STATE")


def seed():
    """Each process seeds these generators anew, and layers draw their initial weights from them."""
    random.seed(0)
    if numpy := sys.modules.get("numpy"):
        numpy.random.seed(0)
    if torch := sys.modules.get("torch"):
        torch.manual_seed(0)


def cpu_seconds():
    """Returns the CPU time of this process, of its ended children, and of the program's forks (preloaded.cpp)."""
    seconds = sum(os.times()[:4])
    if server := os.environ.get("GOSSAMER_FORK_SERVER"):
        with open(f"/proc/{server}/stat", encoding="utf-8") as stat:
            seconds += sum(map(int, stat.read().rpartition(")")[2].split()[11:15])) / os.sysconf("SC_CLK_TCK")
    return seconds


def skip_destructors_of_torch():
    """They take a third of the time of its import. Python itself still ends as usual."""
    if "torch" in sys.modules:
        libc = ctypes.CDLL(None)
        libc.on_exit(libc._exit, None)


class SeededSuite(unittest.TestSuite):
    def run(self, result, debug=False):
        seed()  # for setUpClass() and setUpModule()
        return super().run(result, debug)


class ReportedResult(unittest.TextTestResult):
    """A case's times begin where the last case's end, so imports and setUpClass() count for the next case."""
    began = time.monotonic()
    used = 0

    def startTest(self, test):
        super().startTest(test)
        seed()
        # A site keeps its states and its privacy budget from run to run.
        self.states = tempfile.TemporaryDirectory(dir=STATES, ignore_cleanup_errors=True)
        os.chmod(self.states.name, 0o1777)
        os.environ["GOSSAMER_STATE"] = self.states.name

    def stopTest(self, test):
        super().stopTest(test)
        self.states.cleanup()
        self.began, self.used = time.monotonic(), cpu_seconds()

    def stopTestRun(self):
        super().stopTestRun()
        if not self.testsRun and not self.skipped and self.wasSuccessful():
            sys.exit(f"{sys.argv[0]}: no test matches")

    def addSuccess(self, test):
        super().addSuccess(test)
        self.report("passed", test)

    def addSkip(self, test, reason):
        super().addSkip(test, reason)
        self.stream.writeln(f"\n{test.id()} is skipped ({reason})")
        self.report("skipped", test)

    def addFailure(self, test, error):
        super().addFailure(test, error)
        self.report("failed", test)

    def addError(self, test, error):
        super().addError(test, error)
        self.report("failed", test)

    def addSubTest(self, test, part, error):
        super().addSubTest(test, part, error)
        if error is not None:
            self.report("failed", test)

    def report(self, result, test):
        name = test.id().replace("__main__.", "").replace(" ", "")
        with open(os.environ["GOSSAMER_TEST_REPORT"], "a", encoding="utf-8") as report:
            print(f"{result} {time.monotonic() - self.began:.3f} {cpu_seconds() - self.used:.3f} {name}", file=report)


if __name__ == "__main__":
    open(os.environ["GOSSAMER_TEST_REPORT"], "w", encoding="utf-8").close()
    unittest.TextTestRunner.resultclass = ReportedResult
    unittest.TestLoader.suiteClass = SeededSuite
    if cases := os.environ.get("GOSSAMER_TEST_CASES"):
        unittest.TestLoader.testNamePatterns = [f"__main__.{pattern}" for pattern in cases.split(":")]
    atexit.register(skip_destructors_of_torch)
    os.register_at_fork(after_in_child=gc.freeze)  # a collection would copy every page
    del sys.argv[0]
    sys.path[0] = os.path.dirname(os.path.abspath(sys.argv[0]))
    runpy.run_path(sys.argv[0], run_name="__main__")
    sys.exit(f"{sys.argv[0]} does not end with unittest.main()")
