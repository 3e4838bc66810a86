#!/usr/bin/env python3
"""Collects the results of the suites of scripts/test.sh in build/reports, and prints their summary.

A GoogleTest binary or a file of Python tests is one test to ctest. Each writes its own report, with a line per test:
result, seconds, CPU seconds and name (tests/support/main.cpp).
"""
import argparse
import json
import os
import re
import shlex
import subprocess
import sys
from collections import Counter
from collections.abc import Iterator
from dataclasses import asdict, dataclass, field
from pathlib import Path
from xml.etree import ElementTree

REPORTS = Path(__file__).resolve().parent.parent / "build" / "reports"
RESULTS = ("passed", "failed", "skipped")
# Labels of tests that start processes or wait for sockets.
MAY_RACE = "mpi|zmq|integration"
# Tests that are never retried, since even a rare failure of theirs is a real finding.
ORACLES = r"oracle|^python\.(combinations|planted_values|secure_means|secure_secrets)$"
MOST_FLAKY = 3
SHOWN_LINES = 40


@dataclass
class Test:
    result: str
    seconds: float
    name: str  # FILE or FILE:CASE
    output: list[str] = field(default_factory=list)  # an excerpt, if the test has failed or is flaky
    flaky: bool = False
    command: str = ""  # reruns the test; empty if the suite's command does
    cpu_seconds: float | None = None  # including child processes; None for a script, which writes no report


@dataclass
class Suite:
    name: str
    building_s: int = 0
    testing_s: int = 0
    command: str = ""  # reruns the suite
    tests: list[Test] = field(default_factory=list)
    lacking: list[str] = field(default_factory=list)  # per skipped file, its line "skipped: REASON" or ""

    def tests_that(self, result: str) -> list[Test]:
        return [test for test in self.tests if test.result == result]

    def fail(self, reason: str) -> None:
        self.tests.append(Test("failed", 0, reason))

    def save(self) -> None:
        with (REPORTS / "suites.jsonl").open("a", encoding="utf-8") as file:
            file.write(json.dumps(asdict(self)) + "\n")


def saved_suites() -> Iterator[Suite]:
    file = REPORTS / "suites.jsonl"
    for line in file.read_text(encoding="utf-8").splitlines() if file.exists() else []:
        fields = json.loads(line)
        yield Suite(**fields | {"tests": [Test(**test) for test in fields["tests"]]})


def failure_excerpt(output: str, case: str) -> list[str]:
    """Returns the end of a GoogleTest case's output, the start of a failed compiler's, or else the output's end."""
    name = re.escape(case)
    if own := re.search(rf"^\[ RUN +\] {name}$.*?^failed \S+ \S+ {name}$", output, re.MULTILINE | re.DOTALL):
        output = own[0]
    lines = [line[:300] for line in output.splitlines() if line and not re.match(r"(passed|skipped) \d", line)]
    if "ninja: build stopped" in output:
        first = next((number for number, line in enumerate(lines) if "error:" in line), len(lines))
        lines = lines[:first + SHOWN_LINES // 2]
    return lines[-SHOWN_LINES:]


def read_report(suite: Suite, whole: Test, report: Path, output: str) -> None:
    """Adds a report's tests to the suite, and `whole` too if the report is empty or does not explain its result."""
    lines = report.read_text(encoding="utf-8", errors="replace").splitlines() if report.exists() else []
    # Merge the lines of one case, since the report has a line for each failed subtest.
    cases = {(words[0], words[3]): (float(words[1]), float(words[2])) for words in map(str.split, lines)}
    tests = [Test(result, seconds, f"{whole.name}:{case}", cpu_seconds=cpu_seconds)
             for (result, case), (seconds, cpu_seconds) in cases.items()]
    if not tests or (whole.result != "passed" and all(test.result != whole.result for test in tests)):
        tests.append(whole)
    for test in tests:
        if test.result == "failed":
            test.output = failure_excerpt(output, test.name.partition(":")[2])
    if all(test.result == "skipped" for test in tests):
        suite.lacking += re.findall(r"\bskipped: (.+)", output)[-1:] or [""]
    suite.tests += tests


def read_ctest_results(suite: Suite, build: Path, status: int) -> None:
    junit = REPORTS / f"{suite.name}.xml"
    for case in ElementTree.parse(junit).iter("testcase") if junit.exists() else []:
        name, skipped = case.attrib["name"], case.find("skipped")
        # Count only explicit skips. ctest also says "skipped" if a program or fixture is missing, which is a failure.
        if skipped is not None and skipped.get("message", "").startswith("SKIP_"):
            result = "skipped"
        else:
            result = "passed" if case.get("status") == "run" else "failed"
        read_report(suite, Test(result, float(case.attrib["time"]), name), build / "results" / name,
                    case.findtext("system-out") or "")
    # Suggest --only just for the release preset, and not for `chaos`, whose seeds it lacks.
    for test in suite.tests_that("failed") if build.name == "release" and suite.name != "chaos" else []:
        file, _, name = test.name.partition(":")
        cases = name if re.fullmatch(r"[\w./]+", name) else os.environ.get("GOSSAMER_TEST_CASES")
        only = f"^{file}$:{cases}" if cases else f"^{file}$"
        test.command = f"scripts/test.sh --only {shlex.quote(only)}"
    if status != 0 and not suite.tests_that("failed"):
        suite.fail(f"ctest ended with {status}")


def rerun_test_alone(build: Path, name: str) -> Suite:
    file, _, case = name.partition(":")
    print(f"\n== Again, alone: {name}", flush=True)
    again, junit = Suite("again"), REPORTS / "again.xml"
    for stale in junit, build / "results" / file:
        stale.unlink(missing_ok=True)
    done = subprocess.run(
        ["ctest", "--test-dir", build, "--output-on-failure", "-R", f"^{re.escape(file)}$", "--output-junit", junit],
        env=os.environ | {"GOSSAMER_TEST_JOBS": "1"} | ({"GOSSAMER_TEST_CASES": case} if case else {}), check=False)
    read_ctest_results(again, build, done.returncode)
    return again


def retry_failed_tests(suite: Suite, build: Path) -> None:
    """Reruns failed tests that may race, and marks those that pass twice as flaky. Stops once the suite must fail."""
    listed = subprocess.check_output(
        ["ctest", "--test-dir", build, "--show-only=json-v1", "-L", MAY_RACE, "-E", ORACLES])
    commands = {test["name"]: test.get("command", []) for test in json.loads(listed)["tests"]}
    failed: dict[str, list[Test]] = {}
    for test in suite.tests_that("failed"):
        file = test.name.partition(":")[0]
        if file not in commands:
            return
        # Rerun the whole file if its cases share a process, since one failure may have kept other cases from running.
        failed.setdefault(test.name if "--each_apart" in commands[file] else file, []).append(test)
    for name, tests in failed.items():
        for _ in range(2):
            again = rerun_test_alone(build, name)
            skipped = {test.name for test in again.tests_that("skipped")}
            if again.tests_that("failed") or not again.tests_that("passed") or skipped & {t.name for t in tests}:
                return
        for test in tests:
            test.result, test.flaky = "passed", True
        known = {test.name for test in suite.tests}
        suite.tests += [test for test in again.tests if test.name not in known]
        if sum(test.flaky for test in suite.tests) > MOST_FLAKY:
            suite.fail(f"more than {MOST_FLAKY} tests are flaky")
            return


def record_suite(arguments: argparse.Namespace) -> int:
    suite = Suite(arguments.name, arguments.building, arguments.testing, arguments.command.strip())
    if arguments.ctest:
        read_ctest_results(suite, arguments.ctest, arguments.status)
        if arguments.retry and suite.tests_that("failed"):
            retry_failed_tests(suite, arguments.ctest)
    else:
        result = {0: "passed", 77: "skipped"}.get(arguments.status, "failed")
        read_report(suite, Test(result, suite.testing_s, arguments.test or suite.name), REPORTS / f"{suite.name}.txt",
                    (REPORTS / f"{suite.name}.log").read_text(encoding="utf-8", errors="replace"))
    if suite.tests == suite.tests_that("skipped") and not (suite.lacking and all(suite.lacking)):
        suite.fail("no test has run; if data is missing, see scripts/get_data.sh and GOSSAMER_DATA")
    suite.save()
    return 1 if suite.tests_that("failed") else 0


def summarise(arguments: argparse.Namespace) -> int:
    suites = list(saved_suites())
    tests = [(suite, test) for suite in suites for test in suite.tests]
    failed = [(suite, test) for suite, test in tests if test.result == "failed"]
    print("\n== The slowest tests")
    for suite, test in sorted(tests, key=lambda pair: -pair[1].seconds)[:20]:
        print(f"{test.seconds:7.1f} s  {suite.name}: {test.name}")
    if costs := [(test.cpu_seconds, f"{suite.name}: {test.name}") for suite, test in tests if test.cpu_seconds]:
        print(f"\n== The cases with the most CPU time, of {sum(seconds for seconds, _ in costs):.0f} s in all cases")
        for seconds, name in sorted(costs, reverse=True)[:20]:
            print(f"{seconds:7.1f} s  {name}")
    if skipped := Counter(test.name.partition(":")[0] for _, test in tests if test.result == "skipped"):
        print("\n== Skipped tests; ctest's reasons are in build/*/Testing/Temporary/LastTest.log")
        for file, count in skipped.most_common():
            print(f"{count:7} in {file}")
    for suite, test in tests:
        if test.flaky:
            print(f"\nFLAKY {test.name} failed, and then passed twice. Its first output:", *test.output, sep="\n  ")
    # Print each distinct output once, since the cases of a Python file share theirs.
    outputs = {tuple(test.output): f"{suite.name}: {test.name}" for suite, test in failed if test.output}
    for output, name in list(outputs.items())[:10]:
        print(f"\n== From the output of {name}", *output, sep="\n")
    print("\n== Summary")
    for suite in suites:
        print(f"{suite.name:18}", *(f"{len(suite.tests_that(result)):5} {result}" for result in RESULTS),
              f"{suite.building_s:5} s building {suite.testing_s:5} s testing")
    for suite in suites:
        for reason in sorted(set(suite.lacking) - {""}):
            print(f"skipped: {suite.name}: {reason}")
    for suite, test in tests:
        if test.flaky or test.result == "failed":
            print(f"{'flaky' if test.flaky else 'failed'}: {suite.name}: {test.name}")
            print(f"  repeat: {test.command or suite.command}{' --repeat 20' if test.flaky else ''}")
    if arguments.note:
        print(arguments.note)
    total = Counter(test.result for _, test in tests)
    print(", ".join(f"{total[result]} {result}" for result in RESULTS))
    return 1 if failed or not suites else 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    commands = parser.add_subparsers(required=True)
    adding = commands.add_parser("add", help="record NAME.xml, or NAME.txt and NAME.log; ends with 1 if it failed")
    adding.set_defaults(run=record_suite)
    adding.add_argument("name")
    adding.add_argument("status", type=int, help="its exit code; 77 means skipped")
    adding.add_argument("building", type=int, help="seconds")
    adding.add_argument("testing", type=int, help="seconds")
    adding.add_argument("--ctest", type=Path, metavar="BUILD_DIR", help="it was a run of ctest in this folder")
    adding.add_argument("--test", help="the name of its only test")
    adding.add_argument("--command", required=True, help="the command that repeats it")
    adding.add_argument("--retry", action="store_true", help="run failed tests with processes or sockets again")
    summary = commands.add_parser("summary", help="print all suites; ends with 1 if a test failed")
    summary.set_defaults(run=summarise)
    summary.add_argument("--note", help="a text before the last line")
    arguments = parser.parse_args()
    return int(arguments.run(arguments))


if __name__ == "__main__":
    sys.exit(main())
