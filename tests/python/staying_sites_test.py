"""A site that stays is waited for, tries again, and takes nothing but its record into the next run."""

import socket
import threading
import unittest

import numpy as np

import gossamer
import web
from federations import LIMIT_S, small_model
from site_rules_test import STAYING, Sites, lines_of
from site_tables_test import Tables


class Program(Tables):
    def test_a_restart_by_a_signal_changes_nothing(self):
        settings = {"run.rounds": 12, "compression.up": "one_bit"}
        expected = self.simulated(settings)
        server = self.server(settings | {"network.emulated_latency_ms": 50})
        sites = [self.program("client", file, "--site.stay") for file in self.files]
        self.wait_until(lambda: "round" in server.said() and self.records())
        sites[1].terminate()
        self.finish(sites[1])
        self.program("client", self.files[1], "--site.stay")
        self.finish(server)
        self.assertEqual(self.model(), expected)

    def test_a_corrected_policy_and_table_are_tried_again_and_each_model_is_kept(self):
        policy = self.top / "site0/policy.ini"
        policy.write_text("secure_sums = true")
        self.table(0, "weight,dose,sex,diagnosis,smoker")
        site = self.program("client", self.files[0], "--site.stay", "--model.out=last.safetensors")
        server = self.server({"data.clients": 1})
        self.wait_until(lambda: "own data.label" in site.said())
        (self.top / self.table(1)).replace(self.top / "tables/0.csv")
        self.wait_until(lambda: "by its policy: secure_sums" in server.said())
        policy.write_text("")
        self.finish(server)
        self.finish(self.server({"data.clients": 1, "data.label": "smoker"}))
        self.wait_until(lambda: "last-2.safetensors" in site.said())
        first, second, last = [(self.top / f"last{end}.safetensors").read_bytes() for end in ("-1", "-2", "")]
        self.assertTrue(first != second == last)
        self.assertEqual(site.said().count("error:"), 2, site.said())

    def test_pipelines_and_split_learning_do_not_advise_against_the_policy(self):
        for settings in {"pipeline.stages": 2, "data.clients": 1}, {"split.cut": "fc1", "data.clients": 2}:
            server = self.program("server", "--model.name=mlp", f"--server.listen={self.address}",
                                  settings=self.keyed | settings)
            self.wait_until(lambda: "listening" in server.said() or server.poll() is not None)
            self.assertIn("so this site stays out of the run", self.check(code=2), server.said())
            server.terminate()
            server.wait()


class Loop(Sites):
    def test_a_refusal_is_recorded_once_and_tried_again(self):
        class Counting(web.Listener):
            def serve(_, connection):
                connections.append(connection)
                with socket.create_connection(("127.0.0.1", port)) as inner:
                    threading.Thread(target=web.carry, args=(inner, connection), daemon=True).start()
                    web.carry(connection, inner)
        server = self.serve_at(self.address, small_model())
        connections, port = [], int(self.address.rpartition(":")[2])
        self.address = f"tcp://127.0.0.1:{self.enterContext(Counting()).port}"
        file = self.enrol(0, policy="secure_sums = true")
        site = self.script(STAYING, file=str(file))
        self.wait_until(lambda: len(connections) >= 5)
        (file.parent / "policy.ini").write_text("")
        server.result(LIMIT_S)
        site.kill()
        self.assertEqual(site.stderr.read().count("ERROR"), 1)
        self.assertEqual([line["kind"] for line in lines_of(file)].count("refusal"), 1)

    def test_a_handler_of_a_signal_may_end_it_within_a_round(self):
        files = [self.enrol(client) for client in range(2)]
        server = self.serve_at(self.address, small_model(), clients=2)
        self.site(config=files[0], examples=1)
        self.end_of(self.script("""
            signal.signal(signal.SIGTERM, lambda *_: sys.exit())
            for work in gossamer.join(None, examples=1, config=[file, {"site.stay": True}]):
                signal.raise_signal(signal.SIGTERM)""", file=str(files[1])))
        self.script(STAYING, file=str(files[1]))
        self.assertEqual([line["clients"] for line in server.result(LIMIT_S).records], [2, 2])

    def test_without_a_record_a_state_belongs_to_its_run_also_after_resuming(self):
        class Late(gossamer.Strategy):
            def plan(self, round, clients):
                return {int(round >= first): {}}
        for client in range(2):
            self.script("""
                for work in gossamer.join(None, examples=1, config=file):
                    work.state["calls"] = work.state.get("calls", 0) + 1
                    work.submit({"w": work.arrays()["w"] * 0 + np.float32(work.state["calls"])})
                """, file=str(self.enrol(client, "--site.stay", "--site.record=")))
        for name, first, rounds, calls in ("a", 1, 2, 2), ("b", 3, 3, 1), ("a", 1, 3, 3):
            server = self.serve_at(self.address, {"w": np.zeros(1, np.float32)},
                                   {"run.out": self.top / name, "run.resume": True}, 2, rounds, strategy=Late())
            self.assertEqual(server.result(LIMIT_S).model["w"][0], calls)


if __name__ == "__main__":
    unittest.main()
