#!/usr/bin/python3
"""Sites that know only their server's address and their own file.

    GOSSAMER=PROGRAM described_runs_test.py [unittest's arguments]
"""

import json
import random
import signal
import socket
import unittest

from fleets import LIMIT_S, PROGRAM, Runs, Started, address_of, model_in

TABLES = "--data.own true --data.clients 2 --cohort.fraction 1 --run.rounds 2 --client.lr 0.3"
DIGITS = "--data.clients 2 --cohort.fraction 1 --run.rounds 3"


class Fleets(Runs):
    def bare(self, command, keys):
        started = Started([PROGRAM, command, *f"{keys} --client.server_timeout_s 200".split()], self.new_path())
        self.addCleanup(started.kill)
        return started

    def start(self, command, keys):
        """The usual small keys are for digits."""
        if "--data.own" in keys:
            return self.bare(command, f"{keys} -q --model.name logistic --server.client_timeout_s 200")
        return super().start(command, keys)

    def serve(self, keys, address=None):
        address, folder = address or address_of(self.free_port()), self.new_path()
        server = self.start("server", f"{keys} --server.listen {address} --run.out {folder}")
        return server, folder, f"--server.connect {address}"

    def table(self, columns):
        draws, path = random.Random(self.count), self.new_path().with_suffix(".csv")
        lines = [columns]
        for row in range(40):
            a, b = draws.random(), draws.random()
            values = {"a": a, "b": b, "ill": int(a > b), "sick": int(a > b), "ward": row % 2, "bed": row % 2}
            lines.append(",".join(str(values[name]) for name in columns.split(",")))
        path.write_text("\n".join(lines) + "\n")
        return f"--data.path {path}"


class Sites(Fleets):
    def test_an_address_and_a_file_are_enough(self):
        files = [self.table("ill,a,b,bed"), self.table("b,a,sick")]
        keys = f"{TABLES} {self.table('a,ill,b,ward')} --data.label ill --data.drop ward --server.evaluate clients"
        keys += " --data.columns a,b --data.classes 2"
        server, folder, connect = self.serve(keys)
        refused = self.finish(self.bare("client", f"{connect} {files[0]} --client.lr 0.05"), code=2)
        self.assertEqual(refused, "gossamer: client.lr = 0.05 here, 0.3 at the server; leave it out\n")
        sites = [self.bare("client", f"{connect} {file} --client.id {k} --model.out {self.top}/{k}.safetensors")
                 for k, file in enumerate(files)]
        self.finish(server, *sites)
        self.assertEqual(server.said().count("refused"), 0)
        self.assertEqual([site.said().count("accepted privacy: none") for site in sites], [1, 1])
        self.assertEqual(["data.label = ill" in site.said() for site in sites], [False, True])

        server, typed, connect = self.serve(keys)
        common = f"{TABLES} --server.evaluate clients --data.columns a,b --data.classes 2 {connect} --model.send none"
        self.finish(server, self.start("client", f"{common} {files[0]} --client.id 0 --data.label ill"),
                    self.start("client", f"{common} {files[1]} --client.id 1 --data.label sick"))
        self.assertEqual(model_in(folder), model_in(typed))

    def test_a_site_keeps_its_privacy_and_its_file(self):
        server, _, connect = self.serve(DIGITS)
        self.assertIn("privacy.mechanism = none at the server",
                      self.finish(self.bare("client", f"{connect} --privacy.target_epsilon 3"), code=2))
        self.assertIn("data.dataset = digits at the server, which reads no file",
                      self.finish(self.bare("client", f"{connect} {self.table('a,b,ill')}"), code=2))
        server.process.send_signal(signal.SIGTERM)
        self.finish(server)

    def test_a_site_that_waits_for_its_server_stops_at_a_signal(self):
        door = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        door.settimeout(LIMIT_S)
        connect = f"--server.connect {address_of(door.getsockname()[1])}"
        self.assertIn("no such file", self.finish(self.bare("client", f"{connect} --data.path {self.top}/x"), code=4))
        site = self.bare("client", connect)
        self.enterContext(door.accept()[0])
        site.process.send_signal(signal.SIGINT)
        self.assertEqual(self.finish(site), "")


class EveryRole(Fleets):
    def expect_simulated(self, keys, folder):
        simulated = self.new_path()
        self.simulate(keys, simulated)
        ours, theirs = (json.loads((one / "summary.json").read_text()) for one in (folder, simulated))
        for field in "model_sha256", "bytes_up", "bytes_down":
            self.assertEqual(ours[field], theirs[field], f"{field}: {keys}")

    def test_clients_that_start_first_on_standby_and_as_peers(self):
        private = ("--privacy.mechanism gaussian --privacy.placement client --privacy.clip_norm 1 "
                   "--privacy.target_epsilon 8 --compression.up one_bit")
        seed = "--privacy.insecure_seed 3"
        for more, own in (("--topology.name ring", ""), ("--client.lr_schedule cosine", "--client.standby"),
                          (f"{private} {seed}", seed)):
            address = address_of(self.free_port())
            clients = [self.bare("client", f"--server.connect {address} --client.id {k} {own}") for k in (0, 1)]
            server, folder, _ = self.serve(f"{DIGITS} {more}", address)
            self.finish(server, *clients)
            self.expect_simulated(f"{DIGITS} {more}", folder)

    def test_shards(self):
        keys = f"{DIGITS} --server.shards 2"
        server, folder, connect = self.serve(keys)
        shard = self.start("server", f"{keys} {connect} --server.id 1 --server.listen {address_of(self.free_port())}")
        said = self.finish(server, shard, self.bare("clients", f"{connect} --ids 0-1"))
        self.assertEqual(said.count("accepted privacy"), 1)
        self.expect_simulated(keys, folder)

    def test_a_tree(self):
        keys, below = f"{DIGITS} --topology.name tree --topology.tree.fanout 1", address_of(self.free_port())
        server, folder, connect = self.serve(keys)
        aggregator = self.start("server", f"{keys} {connect} --server.id 0 --server.listen {below}")
        self.finish(server, aggregator, self.bare("clients", f"--server.connect {below} --ids 0-1"))
        self.assertEqual(model_in(folder), self.uninterrupted(keys))

    def test_a_client_that_comes_after_the_end_of_a_trees_run_is_told(self):
        keys = f"{DIGITS} --topology.name tree --topology.tree.fanout 2 --sync.mode async"
        below = [address_of(self.free_port()) for _ in range(2)]
        server, _, connect = self.serve(keys)
        aggregators = [self.start("server", f"{keys} {connect} --server.id {k} --server.listen {below[k]} -v")
                       for k in (0, 1)]
        self.finish(self.bare("client", f"--server.connect {below[0]} --client.id 0"))
        self.wait_until(lambda: "the run is over; waiting" in aggregators[1].said(), aggregators[1])
        self.finish(self.bare("client", f"--server.connect {below[1]} --client.id 1"), server, *aggregators)

    def test_a_table_whose_columns_make_a_long_description(self):
        path = self.new_path().with_suffix(".csv")
        names = [f"expression_of_a_gene_with_a_long_name_{k:040}" for k in range(5000)]
        rows = [",".join([str(row % 3)] * len(names) + [str(row % 2)]) for row in range(10)]
        path.write_text("\n".join([",".join(names + ["label"]), *rows]) + "\n")
        server, _, connect = self.serve(f"--data.own true --data.clients 1 --run.rounds 1 --data.path {path}")
        self.finish(self.bare("client", f"{connect} --data.path {path} --model.send none"), server)


if __name__ == "__main__":
    unittest.main()
