"""Peers of DistributedDataParallel as forked processes, which may be killed, stopped and started again."""

import io
import multiprocessing
import os
import signal
import traceback

import torch

import gossamer.torch
from federations import LIMIT_S
from groups import PATIENT, Groups

FORK = multiprocessing.get_context("fork")  # PyTorch is imported once
torch.set_num_threads(1)
torch.optim.SGD([torch.zeros(1, requires_grad=True)], lr=1).step()  # its lazy imports, once
gossamer.library.library()


def die():
    os.kill(os.getpid(), signal.SIGKILL)


def _run(pipe, function, arguments):
    try:
        result = ("result", function(*arguments))
    except BaseException as error:
        result = (type(error).__name__, f"{error}\n{traceback.format_exc()}")
    stream = io.BytesIO()
    torch.save(result, stream)
    pipe.send_bytes(stream.getvalue())


class Forked:
    def __init__(self, function, arguments):
        self.pipe, theirs = FORK.Pipe(duplex=False)
        self.process = FORK.Process(target=_run, args=(theirs, function, arguments))
        self.process.start()
        theirs.close()

    def outcome(self):
        """Returns "result", "killed" or the name of an exception, and the value or the message."""
        if not self.pipe.poll(LIMIT_S):
            raise TimeoutError("a peer hangs")
        try:
            return torch.load(io.BytesIO(self.pipe.recv_bytes()), weights_only=False)
        except EOFError:
            return "killed", None
        finally:
            self.process.join(LIMIT_S)

    def result(self):
        kind, value = self.outcome()
        if kind != "result":
            raise AssertionError(f"{kind}: {value}")
        return value


class ForkedPeers(Groups):
    def fork(self, function, *arguments):
        forked = Forked(function, arguments)
        self.addCleanup(forked.process.kill)
        return forked

    def together(self, function, count=2):
        return [one.result() for one in [self.fork(function, rank) for rank in range(count)]]

    def ddp(self, net, rank, *objects, count=2, config=None, **named):
        return gossamer.torch.DistributedDataParallel(net, self.address, state=objects, config=[PATIENT, config],
                                                      rank=rank, world_size=count, **named)
