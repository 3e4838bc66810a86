"""Runs the README's example in one process with PyTorch and pyzmq, before and after these are loaded. Fails if
the dynamic linker binds a symbol of Gossamer's libraries to another package, or the other way. Prints the time of the
import.

    PYTHONPATH=FOLDER_WITH_GOSSAMER beside_others.py
"""
import os
import re
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

from readme_test import example

OTHERS = """
import torch, zmq
assert torch.ones(8, 8).matmul(torch.ones(8, 8)).sum() == 512
with zmq.Context() as context, context.socket(zmq.PAIR) as one, context.socket(zmq.PAIR) as other:
    other.connect(f"tcp://127.0.0.1:{one.bind_to_random_port('tcp://127.0.0.1')}")
    other.send(b"hello")
    assert one.recv() == b"hello"
"""
IMPORT = """
import time, numpy
start = time.perf_counter()
import gossamer
print(time.perf_counter() - start)
"""
BINDING = re.compile(r"binding file (\S+) \[\d+\] to (\S+) \[\d+\]: \w+ symbol `(\w+)")
# Type information and static constants from the standard library's headers, which C++ wants once per process. No code.
COMMON = re.compile(r"_ZT[IS]N?St|_ZZNK?St")


def crossed_bindings(code):
    """Returns the symbols that one of Gossamer's libraries shares with another package's, and the two libraries."""
    ours = os.environ["PYTHONPATH"]
    bindings = set()
    with tempfile.TemporaryDirectory() as folder:
        environment = os.environ | {"LD_DEBUG": "bindings", "LD_DEBUG_OUTPUT": f"{folder}/bindings", "LD_BIND_NOW": "1"}
        subprocess.run([sys.executable, "-c", code], env=environment, cwd=folder, check=True, stdout=subprocess.DEVNULL)
        for log in Path(folder).glob("bindings.*"):
            bindings.update(BINDING.findall(log.read_text(errors="replace")))
    for name in ("/libgossamer.so", "/libtorch_cpu.so", "/zmq/"):
        assert any(name in user for user, _, _ in bindings), f"{name} was not loaded"
    return [(symbol, user, owner) for user, owner, symbol in bindings
            if ours in user + owner and "site-packages" in user + owner and not COMMON.match(symbol)]


def main():
    for code in (OTHERS + example(), example() + OTHERS):
        crossed = crossed_bindings(code)
        assert not crossed, crossed
    seconds = [float(subprocess.check_output([sys.executable, "-c", IMPORT])) for _ in range(5)]
    print(f"import gossamer: {statistics.median(seconds):.3f} s more than NumPy (median of five)")


if __name__ == "__main__":
    main()
