"""Mistakes and failures in the loops of join() and serve()."""

import signal
import threading
import time
import unittest

import numpy as np

import gossamer
from federations import LIMIT_S, PATIENT, PRIVATE, Federations, add_one, small_model


def read_rows():
    raise KeyError("a secret row")


class Loops(Federations):
    def beside_a_good_client(self):
        """Returns the future of a server that waits for client 0."""
        server = self.serve(small_model(), clients=2, rounds=3)
        self.site(config={"client.id": 1})
        return server

    def assert_harmless(self, server, *lines):
        run = server.result(LIMIT_S)
        self.assertEqual((len(run.records), run.records[-1]["clients"], run.model["b"][0]), (3, 1, 3))
        told = [line for line in self.logged().splitlines() if line.startswith("WARNING client 0 leaves")]
        self.assertEqual(len(told), 1, self.logged())
        for line in lines:
            self.assertRegex(told[0], line)

    def test_an_exception_in_the_body(self):
        server = self.beside_a_good_client()
        with self.assertRaises(KeyError):
            for work in self.join(config={"client.id": 0}):
                read_rows()
        self.assert_harmless(server, r"client 0, round 1: the loop was left at faults_test.py:\d+ before work.submit")

    def test_an_exception_inside_with_work(self):
        server = self.beside_a_good_client()
        with self.assertRaises(KeyError) as raised:
            for work in self.join(config={"client.id": 0}):
                with work:
                    add_one(work) if work.round == 1 else read_rows()
        self.assertEqual(raised.exception.__notes__, ["gossamer: in client 0, round 2"])
        self.assert_harmless(server, r"round 2: KeyError \(at faults_test.py:\d+ in read_rows, from ")

    def test_an_exception_in_a_clients_evaluation(self):
        server = self.serve(small_model(), {"server.evaluate": "clients"}, clients=2, rounds=3)
        self.site(config={"client.id": 1}, evaluate=lambda _: {"examples": 1})
        bad = self.site(config={"client.id": 0}, evaluate=lambda _: {"loss": 1})
        self.refused(gossamer.UsageError, "client 0, round 1: a client's evaluation has returned no 'examples'",
                     bad.result, LIMIT_S)
        self.assert_harmless(server, "UsageError")

    def test_a_body_without_submit(self):
        server = self.beside_a_good_client()
        self.refused(gossamer.UsageError, "client 0, round 1: the loop's body has ended without work.submit()", list,
                     self.join(config={"client.id": 0}))
        self.assert_harmless(server, "without work.submit")

    def test_break_after_submit(self):
        server = self.beside_a_good_client()
        client = self.join(config={"client.id": 0})
        for work in client:
            add_one(work)
            break
        self.refused(gossamer.UsageError, "call gossamer.join() again", iter, client)
        self.assert_harmless(server, "its loop has ended")

    def test_a_private_client_keeps_its_traceback_and_stays(self):
        server = self.serve(small_model(), PRIVATE, rounds=3)
        for work in self.join():
            with work:
                if work.round == 1:
                    read_rows()
                work.submit({**work.arrays(), "b": np.full(2, np.nan, np.float32)}, examples=1)
        run = server.result(LIMIT_S)
        self.assertEqual([line["clients"] for line in run.records], [1, 1, 1])
        self.assertLess(np.abs(run.model["b"]).max(), 1)
        self.assertRegex(self.logged(), "(?s)ERROR client 0, round 1 has failed.*Traceback.*in read_rows.*secret row")
        for path in self.folder.glob("*.*"):
            self.assertNotRegex(path.read_bytes(), b"secret row|KeyError|read_rows")

    def test_a_private_loop_that_always_fails_raises_after_the_run(self):
        def body(work):
            with work:
                read_rows()
        server = self.serve(small_model(), PRIVATE)
        self.refused(gossamer.RunError, "round 2: KeyError; this client has failed in each", self.site(body).result,
                     LIMIT_S)
        self.assertEqual([line["clients"] for line in server.result(LIMIT_S).records], [1, 1])

    def test_a_private_client_that_ends_on_an_exception_gives_no_reason(self):
        server = self.serve(small_model(), PRIVATE)
        self.assertRaises(KeyError, self.site(lambda _: read_rows()).result, LIMIT_S)
        error = self.refused(gossamer.RunError, "its loop has ended", server.result, LIMIT_S)
        self.assertNotIn(".py", str(error))

    def test_wrong_calls_change_nothing(self):
        server = self.serve(small_model(), rounds=1)
        for work in self.join():
            w, b = small_model().values()
            self.refused(gossamer.UsageError, "call work.load() or work.arrays() first", work.submit, small_model(), 1)
            work.arrays()
            for model, line in [({"v": w, "b": b}, "tensor v: not in the run's model, which has w"),
                                ({"w": w}, "tensor b [2]: is in the run's model, and missing here"),
                                ({"w": w.T, "b": b}, "tensor w: shape [3, 2] here, [2, 3] in the run"),
                                ({"w": w.astype(float), "b": b}, "tensor w: type float64 here, float32 in the run"),
                                ({"w": w.tolist(), "b": b}, "the model's entry 'w' has type list; expected"),
                                (None, "the model has type NoneType; expected")]:
                for function in (work.load, work.submit):
                    self.refused(gossamer.TensorError, f"client 0, round 1: {line}", function, model)
            good = {"w": w * 2, "b": b}
            self.refused(gossamer.NumberError, "client 0, round 1: tensor w: element 4 is NaN", work.submit,
                         {"w": np.where(w == 4, np.float32("nan"), w), "b": b}, 1)
            self.refused(gossamer.NumberError, "loss", work.submit, good, 1, {"loss": np.inf})
            for line, *arguments in [("examples", None), ("examples = -1; expected", -1), ("examples = 1.5", 1.5),
                                     ("examples = 18446744073709551617", 2 ** 64 + 1),
                                     ("the metrics have type float", 1, 0.3), ("type list", 1, {"loss": [1]}),
                                     ("'f1' has type ndarray", 1, {"f1": w}), ("null character", 1, {"a\0": 1})]:
                self.refused(gossamer.UsageError, line, work.submit, good, *arguments)
            work.state["lock"] = threading.Lock()
            self.refused(gossamer.UsageError, "work.state cannot be pickled", work.submit, good, 1)
            work.state.clear()
            work.submit(good, 1)
            self.refused(gossamer.UsageError, "work.submit() after the work was submitted", work.submit, good, 1)
            self.refused(gossamer.UsageError, "work.state after", getattr, work, "state")
        self.assert_equal_models(server.result(LIMIT_S).model, good)

    def test_wrong_keys_and_models_are_refused_before_the_first_round(self):
        self.reserve_address()
        for kind, line, config in [(gossamer.ConfigError, "client.lr", {"client.lrr": 1}),
                                   (gossamer.ConfigError, "client.lr = None; expected", {"client.lr": None}),
                                   (gossamer.ConfigError, "config has type int", 3),
                                   (gossamer.ConfigError, "algorithm.name = scaffold", {"algorithm.name": "scaffold"}),
                                   (gossamer.ConfigError, "absent.ini", self.top / "absent.ini")]:
            self.refused(kind, line, self.join, config=config)
            self.refused(kind, line, self.serve, small_model(), config)
        self.refused(gossamer.UsageError, "the address has type dict", gossamer.join, small_model(), self.address)
        self.refused(gossamer.UsageError, "evaluate has type dict", self.serve, small_model(), evaluate={})
        self.refused(gossamer.NumberError, "tensor w: element 0 is infinite", self.serve, {"w": np.array([np.inf])})
        server = self.serve(small_model())
        self.refused(gossamer.TensorError, "tensor b: shape [3] here, [2] in the run", list,
                     self.join({**small_model(), "b": np.zeros(3, np.float32)}))
        self.site()
        self.assertEqual(len(server.result(LIMIT_S).records), 2)

    def test_an_exception_in_the_servers_evaluation_ends_the_run_for_all(self):
        server = self.serve(small_model(), evaluate=lambda _: read_rows())
        self.refused(gossamer.RunError, "the server's evaluation has failed", self.site().result, LIMIT_S)
        self.assertEqual(server.exception(LIMIT_S).__notes__, ["gossamer: in the server's evaluation"])

    def test_a_server_that_is_gone(self):
        self.reserve_address()
        self.refused(gossamer.RunError, f"no message from the server at {self.address}", list,
                     self.join(config={"client.server_timeout_s": 0.1}))

    def test_work_that_is_called_off_needs_no_submit(self):
        self.reserve_address()
        server = self.script('gossamer.serve({"w": np.zeros(2, np.float32)}, address, config=config)',
                             address=self.address, config=self.server_keys())
        client = self.join()
        for work in client:
            server.send_signal(signal.SIGINT)
            deadline = time.monotonic() + LIMIT_S
            while not work.called_off:
                self.assertLess(time.monotonic(), deadline)
                time.sleep(0.01)
        self.assertEqual((client.stopped_by, client.model), ("signal", None))
        self.end_of(server, -signal.SIGINT)

    def test_another_thread_closes_a_client_that_waits(self):
        self.reserve_address()
        client = self.join()
        waiting = self.in_thread(list, client)
        client.close()
        self.refused(gossamer.UsageError, "the run is closed", waiting.result, LIMIT_S)


class Processes(Federations):
    def site_script(self, text):
        return self.script(text, address=self.address, config=PATIENT)

    def test_a_fork_is_refused_and_its_exit_leaves_the_parents_run_alone(self):
        server = self.serve(small_model())
        out, errors = self.end_of(self.site_script("""
            import warnings
            warnings.simplefilter("ignore", DeprecationWarning)
            for work in gossamer.join(address, config=config):
                model = work.arrays()
                if (child := os.fork()) == 0:
                    if work.round == 2:
                        continue
                    try:
                        work.submit(model, examples=1)
                    except gossamer.ForkError as error:
                        print(error)
                    sys.exit(7)
                print(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]), flush=True)
                work.submit(model, examples=1)
        """))
        self.assertRegex(out, r"^client 0, round 1: work.submit\(\) in a fork of process \d+; .*\n7\n1\n$")
        self.assertEqual((errors.count("Traceback"), errors.count("ForkError: client 0, round 2")), (1, 1), errors)
        self.assertEqual([line["clients"] for line in server.result(LIMIT_S).records], [1, 1])

    def test_ctrl_c_at_a_site_and_an_exit_with_open_work(self):
        for code, text in [(-signal.SIGINT, """
            for work in gossamer.join(address, config=config):
                signal.raise_signal(signal.SIGINT)
        """), (0, """
            works = iter(gossamer.join(address, config=config))
            work = next(works)
        """)]:
            with self.subTest(code):
                self.folder = self.top / str(code)
                server = self.serve(small_model())
                errors = self.end_of(self.site_script(text), code)[1]
                self.assertNotIn("Exception ignored", errors)
                self.refused(gossamer.RunError, "loop", server.result, LIMIT_S)

    def test_an_exit_while_daemon_threads_are_in_the_library(self):
        self.reserve_address()
        process = self.script("""
            import queue, threading
            events = queue.Queue()

            def site():
                for work in gossamer.join(address):
                    work.submit(work.arrays(), examples=1)
                    events.put(work.round)
            threading.Thread(target=gossamer.serve, args=({"w": np.zeros(9, np.float32)}, address),
                             kwargs={"config": config}, daemon=True).start()
            threading.Thread(target=site, daemon=True).start()
            while events.get(timeout=100) < 5:
                pass
        """, address=self.address, config=self.server_keys(rounds=1_000_000))
        self.assertNotIn("Traceback", self.end_of(process)[1])

    def test_an_exit_that_begins_within_the_loop_of_a_daemon_thread(self):
        self.reserve_address()
        process = self.script("""
            import threading

            def site():
                for work in gossamer.join(address):
                    gossamer.resources.Resource._is_exiting = True
                    work.arrays()
            threading.Thread(target=gossamer.serve, args=({"w": np.zeros(9, np.float32)}, address),
                             kwargs={"config": config}, daemon=True).start()
            (thread := threading.Thread(target=site, daemon=True)).start()
            thread.join()
        """, address=self.address, config=self.server_keys(rounds=1))
        self.assertNotIn("Traceback", self.end_of(process)[1])


if __name__ == "__main__":
    unittest.main()
