"""WebSocket, TLS and proxies between a site and its server, outages, and gossamer check."""

import concurrent.futures
import contextlib
import os
import socket
import threading
import unittest
import unittest.mock

import numpy as np

import gossamer
import web
from federations import LIMIT_S, add_one, small_model
from studies import PROGRAM, Studies

UPGRADE = (b"GET / HTTP/1.1\r\nHost: x\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
           b"Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\nSec-WebSocket-Version: 13\r\n\r\n")


def add_own(work):
    work.submit({name: array + np.float32(work.client + 1) for name, array in work.arrays().items()}, examples=1)


class Links(Studies):
    def setUp(self):
        super().setUp()
        web.make_certificates(self.top, good=("DNS:study.test,IP:127.0.0.1", 2), old=("IP:127.0.0.1", 0),
                              mail=("IP:127.0.0.1\nextendedKeyUsage=emailProtection", 2))
        self.proxy = self.enterContext(web.Proxy())
        self.port = int(self.reserved_address().rpartition(":")[2])
        self.listen, self.address = f"wss://127.0.0.1:{self.port}", f"wss://study.test:{self.port}/study"
        self.enterContext(unittest.mock.patch.dict(os.environ, https_proxy=self.proxy.url(), no_proxy="other.test"))

    def tls(self, certificate="good"):
        return {"security.certificate": self.top / f"{certificate}.pem",
                "security.certificate_key": self.top / "key.pem"}

    def enrol(self, client, *flags, **named):
        return super().enrol(client, "--security.ca_file", "ca.pem", *flags, **named)

    def test_secure_sums_through_a_proxy_that_is_away_give_the_model_of_a_simulation(self):
        model = {"w": np.linspace(0, 1, 400_000, dtype=np.float32)}
        config = {"privacy.secure_aggregation": "bonawitz", "server.client_timeout_s": 4}
        expected = gossamer.simulate(add_own, model, examples=[1] * 4, workers=0, progress=False, config=[
            self.server_keys(4, 4), {"privacy.secure_aggregation": "bonawitz", "run.out": self.top / "simulated"}])
        files = [self.enrol(client) for client in range(4)]

        def train(work):
            if (work.client, work.round) == (0, 2) and "waiting up to" not in self.log.text:
                self.proxy.go_away()
            add_own(work)
        server = self.serve_at(self.listen, model, [config, self.tls()], 4, 4)
        sites = [self.site(train, config=file, examples=1) for file in files]
        self.wait_until(lambda: "waiting up to 600 s for client 0, client 1, client 2, client 3" in self.log.text)
        self.proxy.is_away = False
        self.assertEqual(server.result(LIMIT_S).summary["model_sha256"], expected.summary["model_sha256"])
        for site in sites:
            self.assert_equal_models(site.result(LIMIT_S), expected.model)
        self.assertNotIn("security.server_key", self.logged())
        self.assertIn("no fault found", self.command("audit", self.folder, *self.top.glob("site?/record.jsonl")))
        written = b"".join(path.read_bytes() for path in self.top.rglob("*") if path.is_file())
        self.assertNotIn(b"s3cr", written + self.logged().encode())

    def test_an_outage_after_the_last_update_does_not_lose_the_final_model(self):
        file, rounds = self.enrol(0), []

        def cut_off(model):
            rounds.append(model)
            if len(rounds) == 2:
                self.proxy.go_away()
            return {"loss": 0}
        server = self.serve_at(self.listen, small_model(), [self.tls(), {"server.client_timeout_s": 4}],
                               evaluate=cut_off)
        site = self.site(config=file)
        self.wait_until(lambda: "client 0 is lost, and may lack the final model" in self.log.text)
        self.proxy.is_away = False
        self.assert_equal_models(site.result(LIMIT_S), server.result(LIMIT_S).model)

    def test_a_websocket_on_loopback_needs_keys(self):
        for listen in ("ws://127.0.0.1:*", "wss://127.0.0.1:*"):
            self.refused(gossamer.ConfigError, "behind an ingress", gossamer.serve, small_model(), listen,
                         config=[self.server_keys(), self.tls()])
        self.refused(gossamer.ConfigError, "needs security.certificate", self.serve_at, self.listen, small_model())
        self.refused(gossamer.ConfigError, "they need tcp://", self.serve_at, self.listen, small_model(),
                     {"server.shards": 2})
        error = self.refused(gossamer.ConfigError, "HTTPS_PROXY", list, gossamer.join("wss://me:s3cret@study.test"))
        self.assertNotIn("s3cret", str(error))

    def test_check_names_the_first_step_that_fails(self):
        site, stranger = self.enrol(0), self.enrol(1, admits=False)
        server = self.serve_at(self.listen, small_model(), self.tls())
        old, other = self.reserved_address(), self.enterContext(web.WebServer()).port
        outdated = self.server_keys() | self.keyed | self.tls("old") | {"run.out": self.top / "old"}
        self.script("gossamer.serve({'w': np.zeros(1, 'float32')}, listen, config=config)",
                    listen=old.replace("tcp", "wss"), config={key: str(value) for key, value in outdated.items()})
        self.wait_until((self.top / "old").exists)
        closed, proxied = self.reserved_address(), {"HTTPS_PROXY": self.proxy.url()}
        for words, variables, expected in [
            (["wss://bad..name"], {}, "name: the name bad..name is unknown"),
            ([closed], {}, "connection: 127.0.0.1:"),
            ([], {"HTTPS_PROXY": closed.replace("tcp", "http")}, "proxy: the proxy at"),
            ([], {"HTTPS_PROXY": self.proxy.url("s3crwrong")}, "refuses the user or password"),
            (["--security.ca_file="], proxied, "TLS: the certificate of study.test is not from a known CA"),
            ([old.replace("tcp", "wss")], {}, "TLS: the certificate of 127.0.0.1 has expired"),
            ([f"wss://wrong.test:{self.port}"], proxied, "is for another name"),
            ([f"wss://127.0.0.1:{other}"], {}, "does not complete a TLS handshake"),
            ([f"ws://127.0.0.1:{other}"], {}, "WebSocket: a web server at"),
            ([f"tcp://127.0.0.1:{other}"], {}, "server: no Gossamer server answers"),
            (["--security.server_key", self.keys / "clients/0.pub"], proxied, "server key: security.server_key is not"),
            (["--client.lr", "9"], proxied, "settings: client.lr = 9 here"),
        ]:
            said = self.command("check", site, *words, code=2, **variables)
            self.assertIn(expected, said.splitlines()[-1])
            self.assertNotIn("s3cr", said)
        self.assertIn("admission: the server does not admit", self.command("check", stranger, code=2, **proxied))
        self.assertEqual([line.split(":")[0] for line in self.command("check", site, **proxied).splitlines()],
                         ["proxy", "connection", "TLS", "WebSocket", "server", "server key", "admission", "settings",
                          "data", "policy"])
        self.assertFalse((site.parent / "record.jsonl").exists())
        self.site(config=site).result(LIMIT_S)
        server.result(LIMIT_S)
        self.address = old.replace("tcp", "wss")
        self.refused(gossamer.ConfigError, "has expired", list, self.join(config=site))

    def test_a_renewed_certificate_is_read_without_a_restart(self):
        site, file = self.enrol(0), self.top / "old.pem"
        server = self.serve_at(self.listen, small_model(), self.tls("old"))
        self.wait_until(lambda: "old.pem: has expired" in self.log.text)
        for parts, authority, expected in [
            ([], "ca", "has expired"), (["mail"], "ca", "is not for a TLS server"),
            (["good"], "root", "the server omits its chain"), (["good", "ca"], "root", "policy: ok"),
        ]:
            file.write_text("".join((self.top / f"{part}.pem").read_text() for part in parts))
            self.assertIn(expected, self.command("check", site, self.listen, f"--security.ca_file={authority}.pem",
                                                 code=0 if len(parts) == 2 else 2))
        self.site(config=site).result(LIMIT_S)
        server.result(LIMIT_S)

    def test_all_proxy_a_final_dot_and_ntlm(self):
        site = self.enrol(0)
        server = self.serve_at(self.listen, small_model(), self.tls())
        self.command("check", site, self.address.replace(".test", ".test."), ALL_PROXY=self.proxy.url())
        self.proxy.offers = ["NTLM", "Negotiate"]
        self.assertIn("does not offer Basic", self.command("check", site, code=2, HTTPS_PROXY=self.proxy.url("other")))
        self.site(config=site).result(LIMIT_S)
        server.result(LIMIT_S)

    @unittest.skipUnless(PROGRAM[0], "GOSSAMER is not set")
    def test_the_program_checks_its_table_and_trains(self):
        for name, header in (("whole", "age,weight,ill"), ("lacking", "age,height,ill")):
            (self.top / f"{name}.csv").write_text(header + "".join(f"\n{k},{k % 7},{k % 2}" for k in range(40)))
        site = self.enrol(0, "--data.path", "whole.csv", by=PROGRAM)
        flags = {**self.server_keys(), **self.keyed, **self.tls(), "server.listen": self.listen, "data.own": "true",
                 "data.path": "whole.csv", "data.dataset": "csv", "model.name": "logistic"}
        server = self.start(*PROGRAM, "server", *(f"--{key}={value}" for key, value in flags.items()))
        self.wait_until(self.folder.exists)
        proxied = {"by": PROGRAM, "HTTPS_PROXY": self.proxy.url()}
        self.assertRegex(self.command("check", site, "--data.path=lacking.csv", code=2, **proxied),
                         "settings: ok\n.*data: .*weight")
        self.assertIn("data: ok\npolicy: ok", self.command("check", self.address, site, **proxied))
        self.command("client", site, **proxied)
        self.end_of(server)

    def test_strangers_cost_bounded_memory_and_no_round(self):
        self.address = f"ws://127.0.0.1:{self.port}"
        config = {key: str(value) for key, value in (self.server_keys(1, 40) | self.keyed).items()}
        server = self.script("""
            def memory(field):
                return int(open("/proc/self/status").read().split(field + ":")[1].split()[0]) / 1000
            before = []
            run = gossamer.serve({"w": np.zeros(3, "float32")}, address, config=config,
                                 listening=lambda _: before.append(memory("VmRSS")))
            print(memory("VmHWM") - before[0], run.model["w"][0])""", address=self.address, config=config)
        site, is_over = self.enrol(0), threading.Event()
        self.wait_until(self.folder.exists)

        def stranger(start, rest):
            connection = socket.create_connection(("127.0.0.1", self.port))
            with contextlib.suppress(OSError):
                connection.sendall(start)
                while rest and not is_over.is_set():
                    connection.sendall(rest)
            return connection

        held = []

        def train(work):
            endless_frame = b"\x82\xff" + (2 ** 62).to_bytes(8, "big") + bytes(4)
            for start, rest in ((b"GET / HTTP/1.1\r\nX: ", b"x" * 65536), (b"\xff" * 99, b"\0" * 65536),
                                (b"POST / HTTP/1.1\r\nContent-Length: 99999999999\r\n\r\n", b"x" * 65536),
                                (UPGRADE + endless_frame, b"\xff" * 65536)):
                concurrent.futures.wait([self.in_thread(lambda s=start, r=rest: stranger(s, r).close())], 0.2)
            held.extend(stranger(start, b"") for start in (b"", b"GET /", UPGRADE) * 7)
            add_one(work)
        self.addCleanup(lambda: [connection.close() for connection in held])
        self.addCleanup(is_over.set)
        self.site(train, config=site).result(LIMIT_S)
        megabytes, value = map(float, self.end_of(server)[0].split())
        self.assertEqual(value, 40)
        self.assertLess(megabytes, 100)


if __name__ == "__main__":
    unittest.main()
