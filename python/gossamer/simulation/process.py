"""Starts a worker process and talks to it. The worker never outlives this process."""

import contextlib
import fcntl
import mmap
import os
import pickle
import re
import signal
import subprocess
import sys
from collections.abc import Mapping
from multiprocessing.connection import Pipe
from typing import NamedTuple

from ..requests import QUESTION, Request
from .caller import BEGUN, Outcome, Terms, slot_size, split_into_slots
from .failures import WorkerError
from .shipment import memory_file

# A worker's start code. Unlike multiprocessing, it does not run the user's script, which so needs no __main__ guard.
_START = ("import sys; sys.path[:] = sys.argv[5:]; "
          f"from {__package__}.worker import main; main(*map(int, sys.argv[1:5]))")
_THREADS = ("OMP_NUM_THREADS", "MKL_NUM_THREADS", "OPENBLAS_NUM_THREADS", "BLIS_NUM_THREADS", "NUMEXPR_NUM_THREADS")
# Sets of strings have the same order in all workers, and freed tensors are reused without page faults.
_DEFAULTS = {"PYTHONHASHSEED": "0", "MALLOC_MMAP_THRESHOLD_": str(1 << 30), "MALLOC_TRIM_THRESHOLD_": str(1 << 30)}
# JAX and TensorFlow would each take most of a GPU's memory at their start.
_DEFAULTS |= {"XLA_PYTHON_CLIENT_PREALLOCATE": "false", "TF_FORCE_GPU_ALLOW_GROWTH": "true"}
# Variables to remove, or a trainer takes a worker for a rank. MPI's and Slurm's local ranks stay, to choose a GPU.
_OF_RANK = ("(?!OMPI_COMM_WORLD_LOCAL_RANK|MV2_COMM_WORLD_LOCAL_RANK|OMPI_ALLOW)"
            "(OMPI|PMIX?|MV2_COMM_WORLD|TORCHELASTIC)_.*|MPI_LOCALNRANKS|SLURM_(NTASKS.*|NPROCS|PROCID|NODEID)")
# These are removed only under a launcher's process group, since a lone script may set them itself.
_OF_GROUP = "|(LOCAL_|GROUP_|ROLE_|NODE_)?(RANK|WORLD_SIZE)|MASTER_(ADDR|PORT)"
# Dask's values, which are removed, or they would replace _DEFAULTS.
_OF_DASK = (("PYTHONHASHSEED", "6640"), ("MALLOC_TRIM_THRESHOLD_", "65536"))
EXIT_S = 5  # time to exit, for the user's atexit functions


class Launch(NamedTuple):
    """The parameters with which all workers of a run start."""

    terms: Terms
    slots: int
    threads: int
    argv: list[str]
    path: list[str]
    folder: str | None = None


class Worker:
    def __init__(self, shipment: int, launch: Launch, variables: Mapping[str, str]) -> None:
        """Starts the worker, with `variables` added to its environment."""
        self.variables = variables
        has_group = os.environ.get("WORLD_SIZE", "1") != "1" or "TORCHELASTIC_RUN_ID" in os.environ
        inherited = {name: value for name, value in os.environ.items()
                     if not re.fullmatch(_OF_RANK + _OF_GROUP * has_group, name) and (name, value) not in _OF_DASK}
        environment = {**_DEFAULTS, **inherited, **dict.fromkeys(_THREADS, str(launch.threads)), **variables}
        self.requests: list[Request] = []
        self.began = 0.0
        with contextlib.ExitStack() as passed:
            memory = memory_file("gossamer-model")
            passed.callback(os.close, memory)
            os.ftruncate(memory, launch.slots * slot_size(launch.terms.layout))
            self.slots = split_into_slots(mmap.mmap(memory, 0), launch.terms.layout)
            self.connection, other_end = Pipe()
            passed.callback(other_end.close)
            lifeline, held = os.pipe()
            passed.callback(os.close, lifeline)
            self._lifeline = open(held, "wb")
            descriptors = (other_end.fileno(), shipment, memory, lifeline)
            flags = subprocess._args_from_interpreter_flags()  # type: ignore[attr-defined]
            self._process = subprocess.Popen(
                [sys.executable, *flags, "-c", _START, *map(str, descriptors), *launch.path], cwd=launch.folder,
                stdin=subprocess.DEVNULL, pass_fds=descriptors, env=environment, start_new_session=True)
            # When this process closes the pipe or dies, the kernel kills the worker's group, data loaders included.
            fcntl.fcntl(lifeline, fcntl.F_SETOWN, -self._process.pid)
            fcntl.fcntl(lifeline, fcntl.F_SETSIG, signal.SIGKILL)
            fcntl.fcntl(lifeline, fcntl.F_SETFL, os.O_ASYNC)
        self.send((launch.argv, launch.terms))

    def send(self, message: object) -> None:
        with contextlib.suppress(ConnectionError):  # receive() reports the death
            self.connection.send_bytes(pickle.dumps(message, protocol=5))

    def receive(self) -> tuple[list[Outcome], bool] | WorkerError:
        """Returns the outcomes, and whether the worker ends because a device has broken."""
        try:
            message = pickle.loads(self.connection.recv_bytes())
        except (EOFError, OSError):
            return self._exit_error()
        if isinstance(message, str):
            error = WorkerError(f"a worker cannot load the clients' functions: {message.splitlines()[-1]}")
            error.add_note(message)
            raise error
        return message

    def _exit_error(self) -> WorkerError:
        code = self.end(EXIT_S)
        cause = f"exit code {code}" if code >= 0 else f"signal {-code} ({signal.strsignal(-code)})"
        if code == -signal.SIGKILL:
            cause += ", as when memory runs out"
        begun = [request for request, slot in zip(self.requests, self.slots) if slot.flags[BEGUN]]
        place = f"client {begun[-1].client}, round {begun[-1].round}: its" if begun else "a"
        if begun and begun[-1].task == QUESTION:
            place = f"client {begun[-1].client}: its"
        elif begun and begun[-1].batch:
            place = f"the batch of {place}"
        return WorkerError(f"{place} worker has died with {cause}")

    def kill(self) -> None:
        """Kills the worker. Safe from another thread than the one that waits in receive()."""
        self._process.kill()

    def end(self, patience_s: float) -> int:
        """Gives the worker `patience_s` seconds to exit, then kills it, and returns its exit code."""
        try:
            with contextlib.suppress(subprocess.TimeoutExpired):
                self._process.wait(patience_s)
        finally:
            self._lifeline.close()
            self._process.kill()
            self.connection.close()
        return self._process.wait()
