"""CPU time and memory of the commands and Python functions, on an input and on ten times that.

    PYTHONPATH=python python experiments/bench/growth.py build/release/gossamer [PART OF A TITLE...]

It needs pandas and PyTorch 2. Their column has no time for imports, and neither have Gossamer's functions.
"""
from __future__ import annotations

import contextlib
import multiprocessing
import os
import pathlib
import resource
import subprocess
import sys
import tempfile
import time
import warnings
from multiprocessing.connection import Connection

import torch
from growth_cases import CASES, Case, Job, sgd

LIMIT_S = 60


def measure(job: Job) -> str:
    if not isinstance(job, str):
        began = time.process_time()
        job()
        return f"{time.process_time() - began:.2f}"
    # GNU time, since a child's peak would begin with the size of this process.
    words = ["/usr/bin/time", "-o", "used", "-f", "%U %S %M", "timeout", "-s", "KILL", str(LIMIT_S), "bash", "-c", job]
    code = subprocess.run(words, stdout=subprocess.DEVNULL).returncode
    user, system, kilobytes = map(float, pathlib.Path("used").read_text().splitlines()[-1].split())
    if code != 0:
        return f"over {LIMIT_S}" if code == 137 else "failed"
    return f"{user + system:.2f} ({kilobytes / 1000:.0f} MB)"


def report(case: Case, size: int, wants_peer: bool, parent: Connection) -> None:
    resource.setrlimit(resource.RLIMIT_NOFILE, (1024, resource.getrlimit(resource.RLIMIT_NOFILE)[1]))
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
        ours, theirs = case.prepare(size)
        parent.send([measure(ours), *([measure(theirs) if theirs else ""] if wants_peer else [])])


def cells_of(case: Case, size: int, wants_peer: bool) -> list[str]:
    """Each measurement has a process of its own, with a usual shell's limit of open files."""
    reader, writer = multiprocessing.Pipe(duplex=False)
    child = multiprocessing.get_context("fork").Process(target=report, args=(case, size, wants_peer, writer))
    child.start()
    child.join()
    return list(reader.recv()) if reader.poll() else ["failed"]


def main() -> None:
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    os.environ["PATH"] = f"{pathlib.Path(sys.argv[1]).resolve().parent}:{os.environ['PATH']}"
    warnings.simplefilter("ignore")
    torch.set_num_threads(1)
    sgd(torch.nn.Linear(1, 1))  # imports much of PyTorch
    print("| What grows | Size | CPU s | At ten times the size | pandas or PyTorch there |\n|---|--:|--:|--:|--:|")
    for case in CASES:
        if len(sys.argv) == 2 or any(part in case.title for part in sys.argv[2:]):
            cells = [*cells_of(case, case.size, False), *cells_of(case, 10 * case.size, True)]
            print(f"| {case.title} | {case.size:,} | {' | '.join(cells)} |", flush=True)


if __name__ == "__main__":
    main()
