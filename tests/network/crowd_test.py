#!/usr/bin/env python3
"""What a crowd of connections costs a server in memory: 9,900 idle clients, 1,000 that send as much as they can, and
one whose message has no end.

The clients are plain sockets on loopback that speak ZMTP without security (RFC 23) and say what a real client said.

    GOSSAMER=PROGRAM crowd_test.py idle|flood|endless
"""

import contextlib
import ctypes
import os
import resource
import select
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator

PROGRAM = os.environ.get("GOSSAMER", "build/release/gossamer")
HEADER_BYTES = 96  # per frame (docs/internals/wire_format.md)
HELLO_BYTES = 28
IDLE = 9_900
FLOODING = 1_000
MOST_IDLE_BYTES = 10_000  # per client, beyond what libzmq takes by itself
QUEUE_BYTES = 1 << 30  # ZmqLimits.queue_bytes
FLOOD_SECONDS = 20
PAYLOAD_BYTES = 250_000  # of one message; more is refused unread

xxhash = ctypes.CDLL("libxxhash.so.0")
xxhash.XXH3_64bits.restype = ctypes.c_uint64
xxhash.XXH3_64bits.argtypes = [ctypes.c_char_p, ctypes.c_size_t]


def checksum(data: bytes) -> int:
    return int(xxhash.XXH3_64bits(data, len(data)))


def opening(socket_type: bytes) -> bytes:
    ready = b"\5READY\x0bSocket-Type" + struct.pack(">I", len(socket_type)) + socket_type
    greeting = b"\xff" + bytes(7) + b"\1\x7f\3\0NULL" + bytes(48)
    return greeting + bytes([4, len(ready)]) + ready


def part(data: bytes, more: bool) -> bytes:
    return bytes([3 if more else 2]) + struct.pack(">Q", len(data)) + data


def header(fields: bytes) -> bytes:
    return fields + struct.pack("<Q", checksum(fields))


def hear(line: socket.socket, word: bytes, more: int = 0) -> bytes:
    """What comes in from `word` on, with so many bytes behind it."""
    heard = b""
    while word not in heard or len(heard) < heard.index(word) + len(word) + more:
        news = line.recv(4096)
        if not news:
            raise SystemExit("crowd_test.py: the server ended a connection")
        heard += news
    return heard[heard.index(word):]


def resident(process: int) -> int:
    with open(f"/proc/{process}/statm", encoding="ascii") as file:
        return int(file.read().split()[1]) * resource.getpagesize()


def free_port() -> int:
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return int(probe.getsockname()[1])


def flags(clients: int) -> list[str]:
    return ["--data.clients", str(clients), "--model.name", "cnn", "--server.client_timeout_s", "1000", "-q"]


class Hello:
    """The hello of a client of this program, without its session."""

    def __init__(self, clients: int) -> None:
        with socket.create_server(("127.0.0.1", 0)) as door:
            door.settimeout(60)
            address = f"tcp://127.0.0.1:{door.getsockname()[1]}"
            command = [PROGRAM, "client", "--client.id", "0", "--server.connect", address]
            client = subprocess.Popen(command + flags(clients), stderr=subprocess.DEVNULL)
            first, _ = door.accept()  # told that there is no description, the client comes with its own keys
            first.sendall(opening(b"ROUTER"))
            hear(first, b"GOSM\1\0\1")
            text = b"this server does not describe its run"
            fields = struct.pack("<48xq8x", 9)  # FailureCode::no_description
            refusal = b"GOSM\1\0\3\0" + fields + struct.pack("<QQ", len(text), checksum(text))
            first.sendall(part(header(refusal), True) + part(text, False))
            line, _ = door.accept()
            with first, line:
                line.sendall(opening(b"ROUTER"))
                frame = hear(line, b"GOSM\1\0\1", HEADER_BYTES - 7 + 2 + HELLO_BYTES)
            client.kill()
            client.wait()
        self.header = frame[:HEADER_BYTES]
        self.payload = frame[HEADER_BYTES + 2:][:HELLO_BYTES]

    def of(self, client: int) -> bytes:
        fields = self.header[:24] + struct.pack("<q", client) + self.header[32:88]
        return part(header(fields), True) + part(self.payload, False)

    def update_header(self, client: int, payload: bytes) -> bytes:
        start = self.header[:6] + b"\5\0" + self.header[8:16]
        numbers = (1, client, 1, 1.0, 0.0, 1, len(payload) // 4, len(payload), checksum(payload))
        return part(header(start + struct.pack("<qqQddqQQQ", *numbers)), True)


def open_line(port: int) -> socket.socket:
    deadline = time.monotonic() + 60
    while True:
        try:
            return socket.create_connection(("127.0.0.1", port), timeout=60)
        except ConnectionRefusedError:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.05)


def connect(port: int, clients: range, hello: Hello) -> list[socket.socket]:
    lines: list[socket.socket] = []
    for first in clients[::500]:
        some = range(first, min(first + 500, clients.stop))
        news = [open_line(port) for _ in some]
        for line in news:
            line.sendall(opening(b"DEALER"))
        for client, line in zip(some, news):
            hear(line, b"ROUTER")
            line.sendall(hello.of(client))
        for line in news:
            hear(line, b"GOSM")
        lines += news
    return lines


def answer_with_libzmq(port: int, frame: bytes) -> None:
    """A ROUTER with the options of comms/zmq/zmq_frames.cpp, and nothing else."""
    zmq = ctypes.CDLL("libzmq.so.5")
    zmq.zmq_ctx_new.restype = zmq.zmq_socket.restype = ctypes.c_void_p
    context = ctypes.c_void_p(zmq.zmq_ctx_new())
    zmq.zmq_ctx_set(context, 2, IDLE + 200)  # ZMQ_MAX_SOCKETS
    router = ctypes.c_void_p(zmq.zmq_socket(context, 6))
    for option, value in ((19, 1024), (23, 1024), (24, 16)):  # ZMQ_BACKLOG, ZMQ_SNDHWM, ZMQ_RCVHWM
        number = ctypes.c_int(value)
        zmq.zmq_setsockopt(router, option, ctypes.byref(number), ctypes.sizeof(number))
    if zmq.zmq_bind(router, f"tcp://127.0.0.1:{port}".encode()) != 0:
        os._exit(1)
    buffer = ctypes.create_string_buffer(4096)
    while True:
        length = zmq.zmq_recv(router, buffer, len(buffer), 0)
        name = buffer.raw[:length]
        for _ in range(2):
            zmq.zmq_recv(router, buffer, len(buffer), 0)
        zmq.zmq_send(router, name, len(name), 2)  # ZMQ_SNDMORE
        zmq.zmq_send(router, frame, len(frame), 0)


@contextlib.contextmanager
def libzmq_alone(port: int, hello: Hello) -> Iterator[int]:
    process = os.fork()
    if process == 0:
        answer_with_libzmq(port, hello.header)
    try:
        yield process
    finally:
        os.kill(process, signal.SIGKILL)
        os.waitpid(process, 0)


@contextlib.contextmanager
def server(port: int, clients: int) -> Iterator[int]:
    with tempfile.TemporaryDirectory() as out:
        address = f"tcp://127.0.0.1:{port}"
        command = [PROGRAM, "server", "--server.listen", address, "--run.out", f"{out}/run"]
        with subprocess.Popen(command + flags(clients), stderr=subprocess.DEVNULL) as process:
            try:
                yield process.pid
            finally:
                process.kill()


def bytes_per_client(process: int, port: int, hello: Hello) -> float:
    first = connect(port, range(100), hello)
    before = resident(process)
    others = connect(port, range(100, 100 + IDLE), hello)
    grown = resident(process) - before
    for line in first + others:
        line.close()
    return grown / IDLE


def check_idle() -> bool:
    hello = Hello(IDLE + 101)  # one more than come, so that the run does not begin
    port = free_port()
    with libzmq_alone(port, hello) as process:
        alone = bytes_per_client(process, port, hello)
    port = free_port()
    with server(port, IDLE + 101) as process:
        whole = bytes_per_client(process, port, hello)
    print(f"{IDLE} idle clients: {whole:.0f} bytes each, libzmq alone {alone:.0f}")
    return whole - alone <= MOST_IDLE_BYTES


class Flooder:
    """Sends its message again and again."""

    def __init__(self, line: socket.socket, message: tuple[bytes, bytes]) -> None:
        line.setblocking(False)
        self.line = line
        self.message = message  # its header is its own, the long part everybody's
        self.part = 0
        self.begin = 0

    def send(self) -> None:
        data = self.message[self.part]
        self.begin += self.line.send(memoryview(data)[self.begin:][:1 << 18])
        if self.begin == len(data):
            self.part, self.begin = 1 - self.part, 0


def flood(flooders: list[Flooder], process: int) -> tuple[int, int]:
    """Returns the most memory that the process had, and the number of connections that it left open."""
    poll = select.epoll()
    of_line = {flooder.line.fileno(): flooder for flooder in flooders}
    for number in of_line:
        poll.register(number, select.EPOLLOUT | select.EPOLLRDHUP)
    most = 0
    end = time.monotonic() + FLOOD_SECONDS
    while of_line and most < 4 * QUEUE_BYTES and time.monotonic() < end:
        for number, events in poll.poll(0.1):
            try:
                if events & select.EPOLLRDHUP:
                    raise ConnectionResetError
                of_line[number].send()
            except BlockingIOError:
                pass
            except OSError:  # the server has hung up
                poll.unregister(number)
                del of_line[number]
        most = max(most, resident(process))
    return most, len(of_line)


def check_flood() -> bool:
    hello = Hello(FLOODING + 1)
    payload = b"\1" * PAYLOAD_BYTES
    body = part(payload, False)
    port = free_port()
    with server(port, FLOODING + 1) as process:
        lines = connect(port, range(FLOODING), hello)
        before = resident(process)
        flooders = [Flooder(line, (hello.update_header(k, payload), body)) for k, line in enumerate(lines)]
        most, left = flood(flooders, process)
        connect(port, range(1), hello)  # the server still answers
    grown = most - before
    print(f"{FLOODING} clients that flood: {grown / 1e6:.0f} MB, the queue has {QUEUE_BYTES / 1e6:.0f} MB")
    print(f"{left} of them are still connected")
    return grown <= 1.1 * QUEUE_BYTES and left == 0


def check_endless() -> bool:
    hello = Hello(3)
    piece = part(bytes(10_000), True)
    port = free_port()
    with server(port, 3) as process:
        line, = connect(port, range(1), hello)
        before = resident(process)
        most, left = flood([Flooder(line, (piece, piece))], process)
        connect(port, range(1, 2), hello)  # the server still answers
    print(f"a message without an end: {(most - before) / 1e6:.0f} MB, {'not cut' if left else 'cut'}")
    return left == 0


def main() -> int:
    check = {"idle": check_idle, "flood": check_flood, "endless": check_endless}.get(" ".join(sys.argv[1:]))
    if check is None:
        print("usage: crowd_test.py idle|flood|endless", file=sys.stderr)
        return 2
    _, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    if check is not check_endless and most_files < IDLE + 300:
        print(f"crowd_test.py: skipped: {most_files} open files are too few (ulimit -Hn)")
        return 77
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    return 0 if check() else 1


if __name__ == "__main__":
    sys.exit(main())
