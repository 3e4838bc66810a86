"""Runs a file of tests, and writes a line per test to the file GOSSAMER_TEST_REPORT, in the form of
tests/support/main.cpp. ctest alone would count a file of skipped tests as passed.

    runner.py FILE [arguments of unittest]

GOSSAMER_TEST_CASES  only these tests: patterns for CLASS.METHOD, with colons between them
"""
import os
import random
import runpy
import sys
import time
import unittest


def seed():
    """Each process seeds these generators anew, and layers draw their initial weights from them."""
    random.seed(0)
    if numpy := sys.modules.get("numpy"):
        numpy.random.seed(0)
    if torch := sys.modules.get("torch"):
        torch.manual_seed(0)


class SeededSuite(unittest.TestSuite):
    def run(self, result, debug=False):
        seed()  # for setUpClass() and setUpModule()
        return super().run(result, debug)


class ReportedResult(unittest.TextTestResult):
    began = time.monotonic()

    def startTest(self, test):
        super().startTest(test)
        seed()
        self.began = time.monotonic()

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
            print(f"{result} {time.monotonic() - self.began:.3f} 0 {name}", file=report)


if __name__ == "__main__":
    open(os.environ["GOSSAMER_TEST_REPORT"], "w", encoding="utf-8").close()
    unittest.TextTestRunner.resultclass = ReportedResult
    unittest.TestLoader.suiteClass = SeededSuite
    if cases := os.environ.get("GOSSAMER_TEST_CASES"):
        unittest.TestLoader.testNamePatterns = [f"__main__.{pattern}" for pattern in cases.split(":")]
    del sys.argv[0]
    sys.path[0] = os.path.dirname(os.path.abspath(sys.argv[0]))
    runpy.run_path(sys.argv[0], run_name="__main__")
    sys.exit(f"{sys.argv[0]} does not end with unittest.main()")
