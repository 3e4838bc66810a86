"""The main function of a worker process."""

import mmap
import os
import pickle
import signal
import sys
import traceback
from multiprocessing.connection import Connection

from .caller import Caller, slots_in
from .shipment import unpack

IMPORTING = "GOSSAMER_WORKER_IMPORTS"  # in the environment while a worker imports the user's modules
_SIGNALS = (signal.SIGINT, signal.SIGTERM)


def main(channel: int, shipment: int, memory: int, lifeline: int) -> None:
    """Receives sys.argv and the Terms, then lists of requests until an empty one.

    Sends a list of outcomes for each, or a traceback if it cannot start.
    """
    for descriptor in (channel, shipment, memory, lifeline):
        os.set_inheritable(descriptor, False)
    connection = Connection(channel)

    def leave_to_the_worker() -> None:
        connection.close()  # its end tells the parent of the worker's death
        for number in _SIGNALS:
            signal.signal(number, signal.SIG_DFL)

    # A batch system signals every process of a job, and the parent needs its workers until the checkpoint.
    for number in _SIGNALS:
        signal.signal(number, lambda *_: None)
    os.register_at_fork(after_in_child=leave_to_the_worker)

    sys.argv, terms = connection.recv()
    os.environ[IMPORTING] = "1"
    try:
        caller = Caller(unpack(shipment), terms)
    except (Exception, SystemExit):
        connection.recv_bytes()  # the parent may be in the middle of a long request
        connection.send(traceback.format_exc().rstrip())
        return
    del os.environ[IMPORTING]
    slots = slots_in(mmap.mmap(memory, 0), terms.layout)
    while requests := pickle.loads(connection.recv_bytes()):
        outcomes = []
        for request, slot in zip(requests, slots):
            outcomes.append(caller.call(request, slot))
            if connection.closed:  # a fork has returned from the user's function
                os._exit(0)
        sys.stdout.flush()
        sys.stderr.flush()
        connection.send_bytes(pickle.dumps(outcomes, protocol=5))
