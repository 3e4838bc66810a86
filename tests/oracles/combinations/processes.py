"""Processes of the program, forked from one that has loaded it: loading libtorch takes longer than a small run."""
import ctypes
import fcntl
import multiprocessing
import os
import select
import signal
import sys
import time
from pathlib import Path

LIMIT_S = float(os.environ.get("GOSSAMER_ORACLE_LIMIT_S", 200))  # by then a run hangs, also on a busy machine
PR_SET_PDEATHSIG = 1
LIBC = ctypes.CDLL(None)


class Finding(Exception):
    """The program has broken a promise."""


def settle_environment(program):
    """Starts this script again with the libraries and threads that the program's own executable would choose."""
    wanted = {"LD_LIBRARY_PATH": str(program.parent / "empty"), "OPENBLAS_NUM_THREADS": "1", "OMP_NUM_THREADS": "1",
              "PYTHONUNBUFFERED": ""}  # it would reach the program, whose lines a Gate needs whole
    if not os.environ.get("LD_LIBRARY_PATH", "").startswith(wanted["LD_LIBRARY_PATH"]):
        if os.environ.get("LD_LIBRARY_PATH"):
            wanted["LD_LIBRARY_PATH"] += ":" + os.environ["LD_LIBRARY_PATH"]
        os.execve(sys.executable, [sys.executable, *sys.argv], {**os.environ, **wanted})


def load(program, has_own_methods=False):
    """Returns a function that turns a forked process into the program."""
    name = "libown_methods.so" if has_own_methods else "libgossamer_cli.so"
    library = ctypes.CDLL(str(program.parent / name), os.RTLD_NOW | os.RTLD_GLOBAL)
    if has_own_methods:
        library.add_own_methods()

    def become(words):
        os.environ["PATH"] = str(program.parent / "no_gnuplot")  # gnuplot's curve would take longer than the run
        argv = (ctypes.c_char_p * (len(words) + 2))(bytes(program), *map(os.fsencode, words), None)
        code = library.gossamer_main(len(words) + 1, argv)
        LIBC.fflush(None)
        os._exit(code)

    return become


def worker_pool(jobs):
    """Forked workers without this process's handler of SIGTERM, the signal with which a pool ends them.

    A handler in Python never runs if its signal comes just before a wait for a lock, and the pool would wait forever.
    """
    handler = signal.signal(signal.SIGTERM, signal.SIG_DFL)
    try:
        return multiprocessing.get_context("fork").Pool(jobs)
    finally:
        signal.signal(signal.SIGTERM, handler)


def execute(words):
    os.execvp(words[0], words)


class Process:
    """A child that calls `become(words)` and ends with this process at the latest. Its errors go to the file `log`."""

    def __init__(self, become, words, log, output=None, environment=None):
        self.log = Path(log)
        self.code = None
        self.killed = False
        errors = os.open(log, os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_APPEND, 0o644)
        self.id = os.fork()
        if self.id == 0:
            try:
                LIBC.prctl(PR_SET_PDEATHSIG, signal.SIGKILL)
                for number in (signal.SIGINT, signal.SIGTERM, signal.SIGPIPE):
                    signal.signal(number, signal.SIG_DFL)
                nothing = os.open(os.devnull, os.O_RDWR)
                os.dup2(nothing, 0)
                os.dup2(nothing if output is None else output, 1)
                os.dup2(errors, 2)
                os.closerange(3, os.sysconf("SC_OPEN_MAX"))
                os.environ.update(environment or {})
                become(words)
            finally:
                os._exit(127)
        os.close(errors)
        self.ended = LIBC.syscall(434, self.id, 0)  # pidfd_open(), which conda-forge's Python lacks

    def poll(self, seconds=0):
        """Returns the exit code, 128 + the signal that ended the process, or None if it is still running."""
        if self.code is None and select.select([self.ended], [], [], seconds)[0]:
            code = os.waitstatus_to_exitcode(os.waitpid(self.id, 0)[1])
            self.code = code if code >= 0 else 128 - code
            os.close(self.ended)
        return self.code

    def signal(self, number):
        if self.poll() is None:
            os.kill(self.id, number)

    def kill(self):
        if self.poll() is None:
            self.killed = True
            self.signal(signal.SIGKILL)
            self.poll(LIMIT_S)

    def errors(self):
        return self.log.read_text(errors="replace")


class Gate:
    """A standard output that holds one line, so that a run stands still at a chosen round, however fast it is."""

    def __init__(self):
        self.reader, self.writer = os.pipe2(os.O_DIRECT)  # in packets: each write takes a page
        fcntl.fcntl(self.writer, fcntl.F_SETPIPE_SZ, os.sysconf("SC_PAGE_SIZE"))
        os.set_blocking(self.reader, False)
        os.write(self.writer, b"\n")
        self.allowed = 0
        self.passed = 0

    def move(self):
        """Lets the next line in, if fewer than `allowed` have passed."""
        if self.passed < self.allowed and select.select([self.reader], [], [], 0)[0]:
            os.read(self.reader, 1 << 16)
            self.passed += 1

    def close(self):
        os.close(self.reader)
        os.close(self.writer)


def wait_until(done, what, watched):
    """Calls `done` whenever one of the descriptors `watched()` is readable, and now and then."""
    end = time.monotonic() + LIMIT_S
    while not done():
        if time.monotonic() > end:
            raise Finding(f"hangs: {LIMIT_S:g} s without {what}")
        select.select(watched(), [], [], 0.02)
