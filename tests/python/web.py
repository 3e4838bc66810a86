"""Certificates, a proxy with a password, and other parties between a site and its server."""

import base64
import contextlib
import socket
import subprocess
import threading


def make_certificates(folder, **certificates):
    """Writes ca.pem, key.pem, and NAME.pem for each NAME=(subjectAltName, days). The issuing CA is no root."""
    def openssl(words):
        subprocess.run(["openssl", *words.split()], cwd=folder, check=True, capture_output=True)
    new_key = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
    openssl(f"req -x509 {new_key} -keyout root.key -out root.pem -subj /CN=root")
    openssl(f"req -x509 {new_key} -keyout ca.key -out ca.pem -subj /CN=authority -CA root.pem -CAkey root.key")
    openssl(f"req {new_key} -keyout key.pem -out request.pem -subj /CN=server")
    for name, (names, days) in certificates.items():
        (folder / "names.cnf").write_text(f"subjectAltName={names}\n")
        openssl(f"x509 -req -in request.pem -CA ca.pem -CAkey ca.key -days {days} -extfile names.cnf -out {name}.pem")


class Listener(contextlib.AbstractContextManager):
    """Calls serve() with each connection, on a thread."""

    def __init__(self, port=0):
        self._socket = socket.create_server(("127.0.0.1", port))
        self.port = self._socket.getsockname()[1]
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self):
        def serve(connection):
            with connection, contextlib.suppress(OSError):
                self.serve(connection)
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=serve, args=[self._socket.accept()[0]], daemon=True).start()

    def __exit__(self, *_):
        self._socket.shutdown(socket.SHUT_RDWR)
        self._socket.close()


class WebServer(Listener):
    def serve(self, connection):
        connection.recv(65536)
        connection.sendall(b"HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n")


def carry(source, sink, seen=None):
    with contextlib.suppress(OSError):
        while data := source.recv(65536):
            if seen is not None:
                seen += data
            sink.sendall(data)
    with contextlib.suppress(OSError):
        sink.shutdown(socket.SHUT_WR)


class Proxy(Listener):
    """Every name is this machine's."""
    PASSWORD = "s3cr@t:word"

    def __init__(self):
        self.is_away, self.offers, self._open = False, ["NTLM", "Basic realm=site"], []
        super().__init__()

    def url(self, password="s3cr%40t%3Aword"):
        return f"http://site:{password}@127.0.0.1:{self.port}"

    def go_away(self):
        self.is_away = True
        for connection in self._open:
            with contextlib.suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)

    def serve(self, connection):
        self._open.append(connection)
        request = connection.recv(65536)
        if self.is_away or not request:
            return
        if b"Basic " + base64.b64encode(f"site:{self.PASSWORD}".encode()) not in request:
            offers = "".join(f"Proxy-Authenticate: {offer}\r\n" for offer in self.offers)
            return connection.sendall(f"HTTP/1.1 407 Who is it\r\n{offers}Content-Length: 0\r\n\r\n".encode())
        with socket.create_connection(("127.0.0.1", int(request.split()[1].split(b":")[1]))) as server:
            connection.sendall(b"HTTP/1.0 200 Connection established\r\n\r\n")
            threading.Thread(target=carry, args=(server, connection), daemon=True).start()
            carry(connection, server)
