"""Runs the code blocks of the README and of "Get started" as a reader would.

A test opens a page with PageTest.page() and takes its commands and blocks one by one. The test fails if any is left,
unless it is a command of LONGER_TESTS or a `text` block without a file name.
"""
import concurrent.futures
import os
import re
import shlex
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "scripts"))
import check_docs  # noqa: E402

LIMIT_S = 240  # a test that waits so long has failed
ADDRESS = re.compile(r"tcp://[\d.]+:5555")
MPIRUN_ON_LOOPBACK = "--mca btl_tcp_if_include lo".split()
MPIRUN_FLAGS = "--allow-run-as-root --oversubscribe --bind-to none".split() + MPIRUN_ON_LOOPBACK
os.environ["OMPI_MCA_oob_tcp_if_include"] = "lo"  # as a flag, Open MPI 5 refuses it

ARM64, FRESH, PACKAGE, WHEEL = (f"tests/scripts/{name}_test.sh"
                                for name in ("arm64", "fresh_machine", "package", "wheel"))
CONDA = "tests/scripts/without_root_test.sh"
USES = "tests/integration/readme_uses_test.py"
# Commands that install, build, download or take long: the file that runs each, and its text there.
LONGER_TESTS = {
    "scripts/quickstart.sh": (FRESH, "step scripts/quickstart.sh"),
    "scripts/quickstart.sh --torch python3":
        ("tests/scripts/current_libtorch_test.sh", "scripts/quickstart.sh --torch"),
    "scripts/quickstart.sh --conda": (CONDA, "'scripts/quickstart.sh --conda'"),
    "scripts/quickstart.sh --conda --mpi mpicc": (CONDA, "scripts/quickstart.sh --conda --mpi mpicc"),
    "export PATH=$PWD/build/conda/bin:$PATH": (CONDA, "grep -o 'export PATH=.*'"),  # as the quickstart prints it
    "scripts/test.sh": (FRESH, "step scripts/test.sh"),
    "mpirun -n 4 --oversubscribe build/release/gossamer train experiments/cluster/ring.ini":
        (USES, 'command("mpirun")'),
    "scripts/fleet.sh 100": ("tests/scripts/fleet_test.sh", "scripts/fleet.sh"),  # with a stand-in for Docker
    "GOSSAMER_PROJECT=examples/own_module CONFIG=examples/own_module/stripes.ini scripts/fleet.sh 4":
        ("docker/test.sh", "GOSSAMER_PROJECT=$example CONFIG=$example/stripes.ini"),
    "scripts/get_data.sh cifar10_fifth data/cifar10":
        ("tests/datasets/get_data_test.sh", '"$script" cifar10_fifth'),
    "experiments/fedavg_vs_easgd.sh --only curves": (USES, 'command("experiments/fedavg_vs_easgd.sh")'),
    'sudo env PATH="$PATH" scripts/install_toolchain.sh': ("tests/scripts/give_toolchain.sh", "/install_toolchain.sh"),
    "scripts/build_wheel.sh": (WHEEL, '"$source/scripts/build_wheel.sh"'),
    "scripts/install_deps.sh --python": ("scripts/build_wheel.sh", "scripts/install_deps.sh --python"),
    "python3 -m venv .venv": (WHEEL, "python3 -m venv .venv"),
    "pip install dist/gossamer-*.whl": (WHEEL, 'pip install --quiet "$wheel"'),
    "scripts/configure.sh": (PACKAGE, "scripts/configure.sh"),
    "cmake --build --preset release --target gossamer": (PACKAGE, "cmake --build --preset release --target gossamer"),
    "cpack --config build/release/CPackConfig.cmake -B dist":
        (PACKAGE, "cpack --config build/release/CPackConfig.cmake -B"),
    "apt-get install ./dist/gossamer_*.deb": (PACKAGE, "install './gossamer_*.deb'"),
    "cmake --install build/release --prefix DIR": ("tests/scripts/start_test.sh", 'cmake --install "$build" --prefix'),
    "scripts/arm64_sysroot.sh": (ARM64, "scripts/arm64_sysroot.sh"),
    "cmake --preset arm64": (ARM64, "cmake --preset arm64"),
    "cmake --build --preset arm64": (ARM64, "cmake --build --preset arm64"),
    "scripts/get_data.sh mnist data/mnist": ("tests/datasets/get_data_test.sh", '"$script" "$dataset"'),
    "python examples/python/cnn.py data/mnist run.rounds=4":
        ("tests/python/examples_slow_test.py", '"cnn", self.data("mnist"), "run.rounds=4"'),
    ". .venv/bin/activate": (WHEEL, ". .venv/bin/activate"),
    "pip install .": (WHEEL, "pip install .)"),
    "cmake --install build/arm64 --prefix DIR --strip": (ARM64, 'build/arm64 --prefix "$work/installed" --strip'),
}


class Page:
    """The parts of a page that no test has taken yet."""

    def __init__(self, name, root=ROOT):
        self.text = (root / name).read_text(encoding="utf-8")
        self.commands, self.blocks = [], []
        for block in check_docs.page_of(root, name).blocks:
            if block.kind != "code" or block.info == "text":
                continue
            if block.info != "sh":
                self.blocks.append(block)
                continue
            lines = (re.sub(r"(^|\s+)#.*", "", line) for line in block.text.replace("\\\n", "").splitlines())
            self.commands += [line for line in lines if line.strip()]

    def command(self, beginning):
        """Takes the first command that begins so."""
        for command in self.commands:
            if command.startswith(beginning):
                self.commands.remove(command)
                return command
        raise AssertionError(f"the page has no further command that begins with: {beginning}")

    def block(self, info):
        """Takes the first block with this text behind its fence, and returns its lines."""
        for block in self.blocks:
            if block.info == info:
                self.blocks.remove(block)
                return block.text + "\n"
        raise AssertionError(f"the page has no further block ```{info}")

    def figure(self, pattern):
        """Returns the number that the pattern's group finds in the page."""
        found = re.search(pattern, self.text)
        if not found:
            raise AssertionError(f"the page does not say: {pattern}")
        return float(found[1])

    def left(self):
        commands = [command for command in self.commands if command not in LONGER_TESTS]
        return commands + [f"line {block.line}: ```{block.info}" for block in self.blocks]


class PageTest(unittest.TestCase):
    """Commands run in bash, in the folder `top` by default. The pages' addresses become one free port on loopback."""

    def setUp(self):
        self.top = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.tools = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.waiters = self.enterContext(concurrent.futures.ThreadPoolExecutor(16))
        self.running = {}
        self.add_tool("python", sys.executable)
        if "GOSSAMER" in os.environ:
            self.add_tool("gossamer", os.environ["GOSSAMER"])
        if mpirun := shutil.which("mpirun"):
            self.add_tool("mpirun", mpirun, *MPIRUN_FLAGS, "--mca", "orte_tmpdir_base", str(self.tools))
        # The port stays reserved, and a server can still bind it.
        holder = self.enterContext(socket.socket())
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind(("127.0.0.1", 0))
        self.address = f"tcp://127.0.0.1:{holder.getsockname()[1]}"

    def add_tool(self, name, *words):
        (self.tools / name).write_text(f'#!/bin/sh\nexec {shlex.join(words)} "$@"\n')
        (self.tools / name).chmod(0o755)

    def page(self, name):
        page = Page(name)
        self.addCleanup(lambda: self.assertEqual(page.left(), [], f"no test runs these parts of {name}"))
        return page

    def code(self, name):
        """Returns the fenced blocks of a guide, of which a test need not take all."""
        return [block for block in check_docs.page_of(ROOT, f"docs/{name}.md").blocks if block.kind == "code"]

    def save(self, page, info, folder=None):
        """Saves the block ```LANGUAGE FILE as that file."""
        file = (folder or self.top) / info.split()[1]
        file.write_text(ADDRESS.sub(self.address, page.block(info)), encoding="utf-8")

    def start(self, command, folder=None):
        """Starts a command beside the others. finish() waits for it."""
        log = self.enterContext(tempfile.TemporaryFile("a+"))
        process = subprocess.Popen(
            ["bash", "-ec", ADDRESS.sub(self.address, command).removesuffix("&")], cwd=folder or self.top,
            env=os.environ | {"PATH": f"{self.tools}:{os.environ['PATH']}"}, stdin=subprocess.DEVNULL, stdout=log,
            stderr=subprocess.STDOUT, start_new_session=True)
        self.addCleanup(end, process)
        self.running[self.waiters.submit(process.wait)] = command, log

    def finish(self):
        """Returns the outputs of the started commands, in their order. Fails as soon as one of them does."""
        running, self.running = self.running, {}

        def report():
            return "".join(f"\n$ {command}\n{content(log)}" for command, log in running.values())

        try:
            for ended in concurrent.futures.as_completed(running, LIMIT_S):
                if ended.result() != 0:
                    self.fail(f"exit code {ended.result()}: {running[ended][0]}{report()}")
        except TimeoutError:
            self.fail(f"not done after {LIMIT_S} s{report()}")
        return [content(log) for _, log in running.values()]

    def shell(self, command, folder=None):
        """Runs a command to its end, and returns its output."""
        self.start(command, folder)
        return self.finish()[-1]


def content(log):
    log.seek(0)
    return log.read()


def end(process):
    if process.poll() is None:
        try:
            os.killpg(process.pid, signal.SIGKILL)
        except ProcessLookupError:
            pass
