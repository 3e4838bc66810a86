"""The main function of a worker process."""

import importlib.util
import mmap
import os
import pickle
import signal
import sys
import traceback
from multiprocessing.connection import Connection

from .. import devices
from .caller import UserFunctionCaller, Outcome, split_into_slots
from .shipment import unpack

IMPORTING = "GOSSAMER_WORKER_IMPORTS"  # an environment variable, set while a worker imports the user's modules
SHIPMENT = "GOSSAMER_WORKER_SHIPMENT"  # an environment variable with the shipment's path, for spawned processes
_SIGNALS = (signal.SIGINT, signal.SIGTERM)


def main(channel: int, shipment: int, memory: int, lifeline: int) -> None:
    """Receives sys.argv and the Terms, then lists of requests until an empty one.

    Sends for each a list of outcomes and whether a device has broken, or a traceback if it cannot start. A broken
    device ends the list and the worker.
    """
    for descriptor in (channel, shipment, memory, lifeline):
        os.set_inheritable(descriptor, False)
    connection = Connection(channel)

    def detach_forked_child() -> None:
        connection.close()  # the parent detects the worker's death by this connection's end
        for number in _SIGNALS:
            signal.signal(number, signal.SIG_DFL)

    # A batch system signals every process of a job, and the parent needs its workers until the checkpoint.
    for number in _SIGNALS:
        signal.signal(number, lambda *_: None)
    os.register_at_fork(after_in_child=detach_forked_child)

    sys.argv, terms = connection.recv()
    os.environ[SHIPMENT] = f"/proc/{os.getpid()}/fd/{shipment}"
    sys.modules["__main__"].__spec__ = importlib.util.find_spec(".spawned", __package__)
    os.environ[IMPORTING] = "1"
    try:
        caller = UserFunctionCaller(unpack(shipment), terms)
    except (Exception, SystemExit):
        connection.recv_bytes()  # read first: the parent may be blocked in sending a long request
        connection.send(traceback.format_exc().rstrip())
        return
    del os.environ[IMPORTING]
    slots = split_into_slots(mmap.mmap(memory, 0), terms.layout)
    is_broken = False
    while not is_broken and (requests := pickle.loads(connection.recv_bytes())):
        outcomes: list[Outcome] = []
        while (done := len(outcomes)) < len(requests):
            outcomes += caller.call(requests[done:], slots[done:])
            if connection.closed:  # a fork has returned from the user's function
                os._exit(0)
            if is_broken := bool(devices.device_fault()):  # also after a success: a device reports errors late
                break
        sys.stdout.flush()
        sys.stderr.flush()
        connection.send_bytes(pickle.dumps((outcomes, is_broken), protocol=5))
