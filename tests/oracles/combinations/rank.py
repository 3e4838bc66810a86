"""Stands in for the program under mpirun: asks the oracle, which has loaded the program, to fork the rank.

    rank.py SOCKET WORD...
"""
import _socket
import marshal
import os
import sys

connection = _socket.socket(_socket.AF_UNIX, _socket.SOCK_SEQPACKET)
connection.connect(sys.argv[1])
connection.send(marshal.dumps((sys.argv[2:], dict(os.environ))))
os._exit((connection.recv(1) or b"\xff")[0])
