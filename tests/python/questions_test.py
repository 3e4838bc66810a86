"""Questions without a model, to real and to simulated sites."""

import importlib.util
import os
import pathlib
import random
import sys
import threading
import time
import unittest

import numpy as np

import gossamer
from federations import LIMIT_S, PATIENT, PRIVATE, Federations, small_model
from gossamer import payloads

PAYLOAD = {"text": "é\0", "numbers": [1, 2 ** 70, 0.1, True, None], "bytes": b"\xff", "empty": np.zeros((0, 3)),
           "long": np.arange(300_001, dtype=np.int64), "scalar": np.array(0.5, np.float16)}


def functions_of(client):
    return {"echo": lambda payload: [client, payload], "divide": lambda number: number / client}


class Questions(Federations):
    def connected(self, functions, config=None, own=lambda client: None):
        def start(address):
            self.address = address
            self.answering = [self.answer(client, one, own(client)) for client, one in enumerate(functions)]
        return gossamer.sites("tcp://127.0.0.1:*", [{"data.clients": len(functions)}, config], listening=start)

    def answer(self, client, functions, config=None):
        return self.in_thread(gossamer.answer, self.address, functions, config=[PATIENT, {"client.id": client}, config])

    def assert_answers(self, sites):
        np.testing.assert_equal(dict(sites.ask("echo", PAYLOAD)), {client: [client, PAYLOAD] for client in range(3)})
        self.assertEqual(sites.ask("echo", clients=[2, 0]), {0: [0, None], 2: [2, None]})
        self.assertEqual(sites.ask_each("divide", {1: 3, 2: 5}), {1: 3, 2: 2.5})
        self.refused(gossamer.RunError, "1 of 3 sites have not answered 'divide'; client 0: ZeroDivisionError",
                     sites.ask, "divide", 1)
        some = sites.ask("divide", 1, partial=True)
        self.assertEqual((some, list(some.missing)), ({1: 1, 2: 0.5}, [0]))
        self.refused(gossamer.RunError, "no function of this name", sites.ask, "__class__")
        self.refused(gossamer.UsageError, "has type function", sites.ask, "echo", {"code": functions_of})
        self.refused(gossamer.UsageError, "more than 1 GiB", sites.ask, "echo", np.broadcast_to(0.0, 2 ** 28))
        self.refused(gossamer.UsageError, "expected 0 to 2", sites.ask, "echo", clients=[3])
        self.assertEqual((len(sites), sites.connected(), sites.ask("echo", clients=[])), (3, [0, 1, 2], {}))

    def test_real_sites_with_keys(self):
        keys = gossamer.keygen(self.top / "keys", 3)
        with self.connected([functions_of(k) for k in range(3)], keys.server, keys.clients.__getitem__) as sites:
            self.assert_answers(sites)
        self.assertEqual([site.result(LIMIT_S) for site in self.answering], [None] * 3)
        self.refused(gossamer.UsageError, "inside the with block", sites.ask, "echo")

    def test_simulated_sites(self):
        with gossamer.sites(simulated=[functions_of(client) for client in range(3)]) as sites:
            self.assert_answers(sites)

    def test_simulated_sites_neither_reseed_nor_end_the_script(self):
        def draw(seed):
            drawn = np.random.random()
            np.random.seed(seed)
            return drawn

        with gossamer.sites(simulated=[{"draw": draw, "exit": exit, "sleep": time.sleep}] * 2) as sites:
            draws = [value for _ in range(3) for value in (*sites.ask("draw", 42).values(), np.random.random())]
            self.assertEqual(len(set(draws)), 9)
            self.assertEqual(list(sites.ask("exit", 0, partial=True).missing), [0, 1])
            self.assertEqual(sites.ask_each("sleep", {0: 1.1, 1: 0}, timeout=1, partial=True), {1: None})
            self.refused(gossamer.UsageError, "MaskedArray", sites.ask, "draw", np.ma.masked_equal([1, 2], 2))

    def test_a_quiet_run_logs_no_warning(self):
        with self.connected([functions_of(0)]) as sites:
            sites.ask("echo")
        self.assertNotRegex(self.logged(), "WARNING|ERROR")

    def test_a_late_answer_does_not_count_for_the_next_question(self):
        released = threading.Event()
        self.addCleanup(released.set)
        with self.connected([{"wait": lambda payload: released.wait() and payload}]) as sites:
            self.refused(gossamer.RunError, "not answered in time", sites.ask, "wait", "first", timeout=0.1)
            released.set()
            self.assertEqual(sites.ask("wait", "second"), {0: "second"})

    def test_a_timeout_counts_from_its_question(self):
        with self.connected([functions_of(0)]) as sites:
            time.sleep(3.2)
            self.assertEqual(sites.ask("echo", timeout=3), {0: [0, None]})

    def test_a_site_that_is_started_again_takes_part(self):
        with self.connected([functions_of(0), {"echo": exit}]) as sites:
            self.assertEqual(list(sites.ask("echo", partial=True).missing), [1])
            self.answer(1, functions_of(1))
            until = time.monotonic() + LIMIT_S
            while sites.connected() != [0, 1] and time.monotonic() < until:
                time.sleep(0.01)
            self.assertEqual(sites.ask("echo", clients=[1]), {1: [1, None]})

    def test_the_sites_hear_of_a_failure_of_the_servers_script(self):
        with self.assertRaises(KeyError), self.connected([functions_of(0)]):
            raise KeyError
        self.refused(gossamer.RunError, "ended with KeyError", self.answering[0].result, LIMIT_S)

    def test_a_site_that_demands_privacy_or_secure_sums_does_not_join(self):
        secure = {"privacy.secure_aggregation": "bonawitz"}
        with self.connected([functions_of(0)], {"data.clients": 2, "server.start_clients": 1}):
            for demand in (PRIVATE, secure, {"privacy.target_epsilon": 3}, {"privacy.least_cohort": 5}):
                self.refused(gossamer.ConfigError, "privacy.", self.answer(1, functions_of(1), demand).result, LIMIT_S)
            self.refused(gossamer.ConfigError, "that server asks questions", list, self.join(small_model()))
        for config in (PRIVATE, secure, {"compression.up": "int8"}, {"run.rounds": 5}):
            self.refused(gossamer.ConfigError, " = ", gossamer.sites, None, [{"data.clients": 3}, config])

    def test_a_server_that_trains_gets_no_answers(self):
        self.serve(small_model())
        self.refused(gossamer.ConfigError, "that server trains a model", self.answer(0, {}).result, LIMIT_S)
        self.site().result(LIMIT_S)

    def test_the_manuals_example(self):
        block = (pathlib.Path(__file__).parents[2] / "docs/questions.md").read_text().split("```")[1]
        script = block.removeprefix("python").replace("tcp://127.0.0.1:5555", self.reserved_address())
        runs = [self.script(f"sys.argv[1:] = [{role!r}]\n{script}") for role in ("simulate", "server", "0", "1")]
        self.assertEqual([self.end_of(run)[0] for run in runs], ["30.75\n", "30.75\n", "", ""])

    @unittest.skipUnless(importlib.util.find_spec("atheris"), "atheris is not installed")
    def test_the_fuzzer_finds_no_fault_in_the_decoder(self):
        fuzz, runs = pathlib.Path(__file__).parents[1] / "fuzz", os.environ.get("GOSSAMER_FUZZ_RUNS", 100_000)
        process = self.start(sys.executable, fuzz / "payloads_fuzz.py", f"-runs={runs}", "-seed=1", self.top,
                             fuzz / "corpus/payloads_fuzz")
        self.assertIn(f"Done {runs} runs", self.end_of(process)[1])

    def test_changed_bytes_are_read_or_refused(self):
        whole, rng, outcomes = payloads.dumps(PAYLOAD | {"long": np.eye(2)}, ""), random.Random(0), set()
        for _ in range(20_000):
            data = bytearray(whole)
            for _ in range(rng.randint(1, 3)):
                place = rng.randrange(len(data))
                data[place:place + 1] = rng.choice([rng.randbytes(1), bytes([rng.choice(b'-019.e,:"[]{}')])])
            try:
                payloads.dumps(payloads.loads(bytes(data), ""), "")
                outcomes.add("read")
            except gossamer.RunError:
                outcomes.add("refused")
        self.assertEqual(outcomes, {"read", "refused"})


if __name__ == "__main__":
    unittest.main()
