"""A relay on the loopback interface that records all that clients send to their server."""
import select
import socket


class Wiretap:
    def __init__(self):
        # A socket that is bound and does not listen keeps the server's port from others.
        self.holder = socket.socket()
        self.holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        self.holder.bind(("127.0.0.1", 0))
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.server_address = "tcp://%s:%d" % self.holder.getsockname()
        self.client_address = "tcp://%s:%d" % self.listener.getsockname()
        self.other_end = {}
        self.heard = {}  # by the client's connection

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for end in (self.holder, self.listener, *self.other_end):
            end.close()

    def watched(self):
        return [self.listener, *self.other_end]

    def move(self):
        for end in select.select(self.watched(), [], [], 0)[0]:
            if end is self.listener:
                self.connect(end.accept()[0])
            elif end in self.other_end:
                self.forward(end)

    def connect(self, client):
        try:
            server = socket.create_connection(self.holder.getsockname())
        except ConnectionError:  # the client tries again
            client.close()
            return
        for end in (client, server):
            end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.other_end.update({client: server, server: client})
        self.heard[client] = bytearray()

    def forward(self, end):
        try:
            data = end.recv(1 << 16)
            self.other_end[end].sendall(data)
        except ConnectionError:
            data = b""
        if end in self.heard:
            self.heard[end] += data
        if not data:
            other = self.other_end.pop(end)
            del self.other_end[other]
            end.close()
            other.close()
