"""join() and serve() with NumPy's arrays."""

import json
import os
import signal
import unittest

import numpy as np

import gossamer
from federations import LIMIT_S, PRIVATE, Federations, add_one, small_model


def table(rows):
    x = np.random.default_rng(rows).normal(size=(rows, 3)).round(3)
    return x, x.argmax(axis=1)


def descend(model, x, y, lr):
    """One step of a logistic regression on all rows, in place. Returns the loss."""
    p = np.exp(x @ model["fc.weight"].T + model["fc.bias"])
    p /= p.sum(axis=1, keepdims=True)
    slope = (p - np.eye(3)[y]) / len(x)
    model["fc.weight"] -= lr * slope.T @ x
    model["fc.bias"] -= lr * slope.sum(axis=0)
    return -np.log(p[np.arange(len(y)), y]).mean()


def logistic():
    return {"fc.weight": np.full((3, 3), 0.25, np.float32), "fc.bias": np.arange(3, dtype=np.float32)}


def averaged(start, tables, rounds, lr):
    """Returns FedAvg's model and its mean loss per round."""
    model, losses = start, []
    weights = [len(x) for x, _ in tables]
    for _ in range(rounds):
        own = [{name: array.astype(float) for name, array in model.items()} for _ in tables]
        losses.append(np.average([descend(one, *rows, lr) for one, rows in zip(own, tables)], weights=weights))
        model = {name: np.average([one[name] for one in own], axis=0, weights=weights) for name in model}
    return model, losses


def logistic_site(test, rows, config=None):
    net, (x, y) = logistic(), table(rows)

    def body(work):
        work.load(net)
        loss = descend(net, x, y, work.lr)
        work.submit(net, examples=len(x), metrics={"loss": loss, "rows": rows})
    return test.site(body, net, config)


class Runs(Federations):
    def test_two_loops_compute_federated_averaging(self):
        net, seen = logistic(), []

        def test(model):
            seen.append(model["fc.bias"].copy())
            return {"accuracy": len(seen) / 10, "f1": np.float32(0.5)}
        server = self.serve(net, {"client.lr": 0.3}, clients=2, rounds=4, evaluate=test)
        sites = [logistic_site(self, rows) for rows in (40, 10)]
        run = server.result(LIMIT_S)
        expected, losses = averaged(logistic(), [table(40), table(10)], 4, 0.3)
        for name in net:
            np.testing.assert_allclose(net[name], expected[name], atol=1e-5, rtol=0)
        for model in (run.model, *(site.result(LIMIT_S) for site in sites)):
            self.assert_equal_models(model, net)
        np.testing.assert_array_equal(seen[-1], net["fc.bias"])
        np.testing.assert_allclose([line["train_loss"] for line in run.records], losses, rtol=1e-5)
        self.assertEqual([(line["test_accuracy"], line["test_loss"], line["test_metrics"], line["metrics"])
                          for line in run.records], [(k / 10, None, {"f1": 0.5}, {"rows": 34}) for k in range(1, 5)])
        self.assertIn("INFO taking part as client", self.logged())

    def test_a_python_client_and_the_programs_client_share_a_run(self):
        def file_of(rows):
            path = self.top / f"{rows}.csv"
            path.write_text("a,b,c,y\n" + "".join(f"{a},{b},{c},{y}\n" for (a, b, c), y in zip(*table(rows))))
            return path
        self.reserve_address()
        program = [os.environ["GOSSAMER"], "--run.threads", 1, "--client.server_timeout_s", 200,
                   "--data.path", file_of(30), "--data.test_path", file_of(20)]
        keys = {**self.server_keys(2, 3), "server.listen": self.address, "data.own": "true", "model.name": "logistic",
                "data.standardize": "false", "client.lr": 0.3, "client.batch_size": 0}
        server = self.start(program[0], "server", *program[1:],
                            *(word for key, value in keys.items() for word in (f"--{key}", value)))
        other = self.start(program[0], "client", *program[1:], "--server.connect", self.address)
        net, received = logistic(), []

        def body(work):
            received.append(work.arrays())
            descend(work.load(net), *table(40), work.lr)
            work.submit(net, examples=40)
        site = self.site(body, net)
        self.end_of(other)
        self.end_of(server)
        site.result(LIMIT_S)
        expected = averaged(received[0], [table(40), table(30)], 3, 0.3)[0]
        for name in net:
            np.testing.assert_allclose(net[name], expected[name], atol=1e-5, rtol=0)

    def test_a_private_run_with_one_bit_and_keys(self):
        keys = gossamer.keygen(self.top / "keys", clients=2)
        self.assertEqual((keys.made, gossamer.keygen(self.top / "keys", clients=2).made), (3, 0))
        config = {"compression.up": "one_bit", "compression.min_size": 0, "client.lr": 1, "privacy.delta": 1e-5}
        server = self.serve(logistic(), [keys.server, PRIVATE, config], clients=2, rounds=30)
        stranger = {**gossamer.keygen(self.top / "others", clients=1).clients[0], "client.server_timeout_s": 1,
                    "security.server_key": keys.clients[0]["security.server_key"]}
        self.assertRaises(gossamer.Error, self.site(config=stranger).result, LIMIT_S)
        for rows, own in zip((40, 30), keys.clients):
            logistic_site(self, rows, own)
        run = server.result(LIMIT_S)
        update = 96 + 2 + 8  # a header, twelve bits and two means
        self.assertEqual({(line["clients"], line["bytes_up"], line["train_loss"], "metrics" in line)
                          for line in run.records}, {(2, 2 * update, None, False)})
        spent = gossamer.account(sampling_rate=1, noise_multiplier=0.01, steps=30, delta=1e-5)
        self.assertAlmostEqual(run.records[-1]["epsilon"] / spent.epsilon, 1, places=6)
        x, y = table(200)
        self.assertGreater(np.mean((x @ run.model["fc.weight"].T + run.model["fc.bias"]).argmax(axis=1) == y), 0.7)

    def test_clients_evaluate(self):
        server = self.serve(small_model(), {"server.evaluate": "clients"}, clients=2)
        self.site(model=small_model(), config={"client.id": 0},
                  evaluate=lambda model: {"examples": 3, "loss": model["b"][0], "dice": 1})
        self.site(config={"client.id": 1}, evaluate_client=lambda work: {
            "examples": np.int64(1), "loss": work.arrays()["b"][0] + 4 * work.client, "dice": 0})
        self.assertEqual([(line["test_loss"], line["test_accuracy"], line["test_metrics"])
                          for line in server.result(LIMIT_S).records], [(k, None, {"dice": 0.75}) for k in (2, 3)])

    def test_the_terms_and_the_state_of_a_work(self):
        path = self.top / "run.ini"
        path.write_text("[client]\nlr = 0.5\nbatch_size = 7\nlocal_steps = 3\n")
        server = self.serve(small_model(), [path, {"client": {"batch_size": 8}}], rounds=3)
        seen, seeds = [], set()
        for work in self.join(examples=5):
            seen.append((work.client, work.round, work.lr, work.steps, dict(work.state), work.called_off))
            seeds.add(work.seed)
            np.random.RandomState(work.seed)
            self.assertEqual([repr(work.config[key]) for key in ("client.batch_size", "client.lr", "run.resume",
                                                                 "sync.mode")], ["8", "0.5", "False", "'bsp'"])
            work.state.clear()
            if work.round == 1:
                work.state["bytes"] = b"\0\1"
            work.submit(work.arrays())
        states = {1: {}, 2: {"bytes": b"\0\1"}, 3: {}}
        self.assertEqual(seen, [(0, number, 0.5, 3, state, False) for number, state in states.items()])
        self.assertEqual(len(seeds), 3)
        self.assertEqual([line["train_loss"] for line in server.result(LIMIT_S).records], [None] * 3)

    def test_frozen_arrays_stay_at_home_and_must_be_equal(self):
        def model(base=1):
            return {"base": np.full(100_000, base, np.float32), **small_model()}
        roles = {"ba*": "frozen"}
        server = self.serve(model(), roles=roles)
        self.refused(gossamer.TensorError, "frozen", list, self.join(model(2), roles=roles))
        self.refused(gossamer.TensorError, "tensor base: not in the run's model", list, self.join(model()))
        final = self.site(add_one, model(), roles=roles).result(LIMIT_S)
        self.assert_equal_models(final, {**model(), **{name: array + 2 for name, array in small_model().items()}})
        self.assertLess(server.result(LIMIT_S).records[0]["bytes_down"], 1000)


SERVER = """
    def test(model):
        global evaluations
        evaluations += 1
        if evaluations == 3 and last_signal:
            os.kill(os.getpid(), last_signal)
        return {}
    evaluations = 0
    run = gossamer.serve({"w": np.zeros(300, np.float32)}, listen=address, config=config, evaluate=test)
    print(run.model_sha256)
"""


class Resuming(Federations):
    KEYS = {"compression.up": "one_bit", "compression.min_size": 0, "server.checkpoint_every": 2}

    def server(self, last_signal=0, rounds=6, **keys):
        return self.script(SERVER, address=self.address, last_signal=int(last_signal),
                           config={**self.server_keys(rounds=rounds), **self.KEYS, **keys})

    def client(self):
        def body(work):
            step = np.random.default_rng(work.seed).standard_normal(300, np.float32)
            work.state["momentum"] = step + work.state.get("momentum", np.float32(0)) / np.float32(2)
            work.submit({"w": work.arrays()["w"] + work.state["momentum"]}, examples=1)
        return self.site(body, config={"client.id": 0, "client.state_dir": f"{self.folder}-state"})

    def uninterrupted(self, rounds):
        self.folder = self.top / "whole"
        self.reserve_address()
        server, client = self.server(rounds=rounds), self.client()
        return self.end_of(server)[0], client.result(LIMIT_S)

    def test_a_server_that_is_killed_is_resumed_while_its_client_waits(self):
        self.reserve_address()
        server, client = self.server(signal.SIGKILL), self.client()
        self.end_of(server, -signal.SIGKILL)
        resumed = self.end_of(self.server(**{"run.resume": True}))[0]
        digest, model = self.uninterrupted(6)
        self.assertEqual(resumed, digest)
        self.assert_equal_models(client.result(LIMIT_S), model)

    def test_a_signal_ends_a_server_with_a_checkpoint(self):
        for number, code in ((signal.SIGINT, -signal.SIGINT), (signal.SIGTERM, 143)):
            with self.subTest(number):
                self.folder = self.top / number.name
                self.reserve_address()
                keys = {"server.checkpoint_every": 1_000_000}
                server, client = self.server(number, rounds=1_000_000, **keys), self.client()
                self.assertIn(f"resume it with {{'run.out': '{self.folder}'", self.end_of(server, code)[1])
                self.assertIsNone(client.result(LIMIT_S))
                self.assertEqual(json.loads((self.folder / "summary.json").read_text())["stopped_by"], "signal")
        done = len(self.records())
        server, client = self.server(rounds=done + 2, **keys, **{"run.resume": True}), self.client()
        digest = self.end_of(server)[0]
        client.result(LIMIT_S)
        self.assertEqual(digest, self.uninterrupted(done + 2)[0])
        self.assertIn("WARNING the run has ended (signal), and the server has sent no final model", self.logged())


if __name__ == "__main__":
    unittest.main()
