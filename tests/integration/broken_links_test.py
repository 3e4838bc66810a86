#!/usr/bin/env python3
"""Outages, names with several addresses, mounted keys, and the causes that a client names.

    GOSSAMER=PROGRAM broken_links_test.py [unittest's arguments]
"""

import contextlib
import http.server
import socket
import subprocess
import threading
import unittest

from damaged_lines_test import Relay
from fleets import Runs, address_of, model_in


class Outage(Relay):
    """Ends all connections, also new ones, from go_away() until is_away is cleared."""

    def __init__(self, port):
        self.is_away, self.open = False, []
        super().__init__(port, -1, -1)

    def carry(self, near):
        self.open.append(near)
        return near.close() if self.is_away else super().carry(near)

    def go_away(self):
        self.is_away = True
        for near in self.open:
            with contextlib.suppress(OSError):
                near.shutdown(socket.SHUT_RDWR)


class Outages(Runs):
    def outlast(self, keys, whom, *others):
        """`others` are commands, in which RELAY and ROOT stand for the two ways to the server."""
        keys += " --run.rounds 20"
        linked = f"{keys} --server.client_timeout_s 10 --network.emulated_latency_ms 30"
        folder, port = self.new_path(), self.free_port()
        relay = Outage(port)
        self.addCleanup(relay.door.close)
        server = self.start("server", f"{linked} --server.listen {address_of(port)} --run.out {folder}")
        started = [self.start(command, f"{linked} {more}".replace("RELAY", relay.address)
                              .replace("ROOT", address_of(port))) for command, more in others]
        metrics = folder / "metrics.jsonl"
        self.wait_until(lambda: metrics.exists() and metrics.read_text(), server)
        relay.go_away()
        self.wait_until(lambda: f"10 s for {whom}" in server.said(), server)
        relay.is_away = False
        self.finish(server, *started)
        self.assertEqual(model_in(folder), self.uninterrupted(keys))

    def test_of_a_needed_client_in_a_stored_configuration(self):
        self.outlast("--data.clients 1 --cohort.wait_s 0", "client 0", ("client", "--server.connect RELAY"))

    def test_between_peers_and_their_server(self):
        for topology in ("ring", "gossip"):
            self.outlast(f"--data.clients 2 --topology.name {topology}", "client 1",
                         *[("client", "--server.connect RELAY")] * 2)

    def test_between_shards(self):
        self.outlast("--data.clients 1 --server.shards 2", "shard 1", ("client", "--server.connect ROOT"),
                     ("server", "--server.id 1 --server.listen tcp://127.0.0.1:* --server.connect RELAY"))

    def test_of_all_aggregators(self):
        below = address_of(self.free_port())
        self.outlast("--data.clients 2 --cohort.fraction 1 --topology.name tree --topology.tree.fanout 1",
                     "aggregator 0", ("server", f"--server.id 0 --server.listen {below} --server.connect RELAY"),
                     ("clients", f"--ids 0-1 --server.connect {below}"))

    def test_of_a_stage(self):
        self.outlast("--data.clients 1 --pipeline.cuts fc1", "client 1",
                     ("client", "--client.id 0 --server.connect ROOT"),
                     ("client", "--client.id 1 --server.connect RELAY"))


class Addresses(Runs):
    def keys(self):
        folder = self.new_path()
        self.finish(self.launch(f"keygen {folder} --clients 1"))
        return folder, f"--security.key_file {folder}/secret/0.key --security.server_key {folder}/server.pub"

    def after(self, command, *namespaces):
        """Returns a launcher that first runs the command, in namespaces of its own."""
        launcher = ["unshare", "--map-root-user", "--mount", *namespaces, "sh", "-c", f'{command} && exec "$@"', "sh"]
        if subprocess.run([*launcher, "true"], capture_output=True).returncode != 0:
            self.skipTest("this machine allows no namespaces")
        return launcher

    def test_a_client_names_the_cause_and_does_not_blame_its_keys(self):
        class Quiet(http.server.BaseHTTPRequestHandler):
            def log_message(self, *_):
                pass

        web = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Quiet))
        threading.Thread(target=web.serve_forever, daemon=True).start()
        self.addCleanup(web.shutdown)
        relay, (_, keys) = Outage(self.free_port()), self.keys()
        self.addCleanup(relay.door.close)
        causes = {"an HTTP server answers": address_of(web.server_port), "nothing answers": relay.address,
                  "connection refused": address_of(self.free_port())}
        clients = {cause: self.start("client", f"{keys} --server.connect {address} --client.server_timeout_s 5 "
                                     "--server.client_timeout_s 2") for cause, address in causes.items()}
        for cause, client in clients.items():
            said = self.finish(client, code=3)
            self.assertRegex(said, f"trying again: .*{cause}(.*\n)+.*no message from the server .*{cause}")
            self.assertNotIn("server_key", said)

    def test_a_client_without_a_route_says_so(self):
        client = self.start("client", f"--server.connect {address_of(self.free_port())} --client.server_timeout_s 2",
                            self.after("true", "--net"))
        self.assertIn("network is unreachable; check the address", self.finish(client, code=3))

    def test_names_serve_both_ends_and_both_families(self):
        hosts = self.new_path()
        hosts.write_text("127.0.0.2 both.test\n::1 both.test\n::1 six.test\n")
        named = self.after(f"ip link set lo up && mount --bind {hosts} /etc/hosts", "--net")
        for listen, connect in (("tcp://six.test", "tcp://both.test"), ("tcp://127.0.0.2", "tcp://both.test"),
                                ("tcp://[::1]", "tcp://localhost"), ("ws://six.test", "ws://both.test")):
            server = self.launch(f"server --model.name logistic --data.clients 1 --run.rounds 1 --security.insecure "
                                 f"--server.listen {listen}:5555 --run.out {self.new_path()}", named)
            self.wait_until(lambda: "listening on" in server.said(), server)
            beside = ["nsenter", "-t", str(server.process.pid), "-U", "-m", "-n", "--preserve-credentials",
                      "env", "no_proxy=both.test"]
            self.finish(self.launch(f"client --server.connect {connect}:5555 --client.server_timeout_s 20", beside),
                        server)

    def test_a_key_that_all_may_read_is_accepted_only_on_a_read_only_mount(self):
        (folder, keys), address = self.keys(), address_of(self.free_port())
        (folder / "secret/0.key").chmod(0o644)
        keys += f" --server.connect {address}"
        self.assertIn("chmod 600", self.finish(self.start("client", keys), code=4))
        client = self.start("client", keys, self.after(f"mount --bind -o ro {folder} {folder}"))
        self.finish(client, self.start(
            "server", f"--data.clients 1 --run.rounds 1 --server.listen {address} --run.out {self.new_path()} "
            f"--security.key_file {folder}/secret/server.key --security.clients {folder}/clients"))


if __name__ == "__main__":
    unittest.main()
