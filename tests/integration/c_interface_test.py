#!/usr/bin/python3
"""gossamer.h: its example beside `gossamer client`, and its calls from Python.

    GOSSAMER=PROGRAM GOSSAMER_LIBRARY=libgossamer.so GOSSAMER_C_CLIENT=c_client c_interface_test.py [CASES]
"""

import concurrent.futures
import contextlib
import ctypes
import fcntl
import json
import os
import pathlib
import re
import signal
import struct
import subprocess
import time
import unittest

import numpy as np

import c_binding as c
from fleets import LIMIT_S, PROGRAM, Runs, Started, address_of

EXAMPLE = os.environ["GOSSAMER_C_CLIENT"]
HEADER = pathlib.Path(__file__).resolve().parents[2] / "engine/c/gossamer.h"
KINDS = ("ash", "birch", "cedar")


def weights_in(path):
    """The rows of a logistic model, each with its bias."""
    data = path.read_bytes()
    start = 8 + struct.unpack("<Q", data[:8])[0]
    header = json.loads(data[8:start])
    weight, bias = (np.frombuffer(data[start:][slice(*header[name]["data_offsets"])], np.float32)
                    for name in ("fc.weight", "fc.bias"))
    return np.column_stack([weight.reshape(len(bias), -1), bias])


def rows_in(text):
    return np.array([line.split(",") for line in text.split()], np.float32)


def rounds_in(folder):
    return [json.loads(line) for line in (folder / "metrics.jsonl").read_text().splitlines()]


class Loops(Runs):
    def setUp(self):
        super().setUp()
        self.log = []
        function = c.LogFunction(lambda _, level, line: self.log.append(line.decode()))
        c.library.gossamer_set_log(function, None)
        self.addCleanup(lambda _: c.library.gossamer_set_log(None, None), function)

    def open(self, how, settings, evaluates=False):
        handle = c.Handle(how, f"client.server_timeout_s=200 {settings}", evaluates)
        self.addCleanup(handle.close)
        return handle

    def expect(self, handle, task):
        self.assertEqual(handle.next().task, task)
        return handle.request

    def serve(self, model, settings, evaluates=False):
        self.folder = self.new_path()
        server = self.open("serve", f"server.listen=tcp://127.0.0.1:* run.out={self.folder} cohort.fraction=1 "
                                    f"server.client_timeout_s=200 {settings}", evaluates)
        self.expect(server, c.DECLARE)
        server.answer(model)
        self.connect = f"server.connect={self.expect(server, c.LISTENING).text.decode()}"
        return server

    def join(self, model, settings="", evaluates=False, examples=1):
        client = self.open("join", f"{self.connect} {settings}", evaluates)
        self.expect(client, c.DECLARE)
        client.answer(model, examples=examples)
        earlier = len(self.log)
        while not any(line.startswith("taking part") for line in self.log[earlier:]):
            self.assertEqual(client.next(0).task, c.IDLE)
            time.sleep(0.001)
        return client

    def finish_serving(self, server):
        while server.next().task == c.RECORDED:
            pass
        self.assertEqual(server.request.task, c.FINISHED)

    def refused(self, status, line, function, *arguments, **fields):
        with self.assertRaises(c.Refusal) as raised:
            function(*arguments, **fields)
        self.assertIn(line, str(raised.exception))
        self.assertNotIn("\n", str(raised.exception))
        self.assertEqual(raised.exception.status, status, raised.exception)


class Example(Loops):
    def table(self, rows, columns="a,b,c", labels=KINDS):
        """Returns the file, its features in the order a, b, c, and its classes."""
        x = np.random.default_rng(rows).normal(size=(rows, 3)).round(3)
        y, path = x.argmax(axis=1), self.new_path().with_suffix(".csv")
        lines = [",".join([*(str(row["abc".index(name)]) for name in columns.split(",")), str(labels[label])])
                 for row, label in zip(x, y)]
        path.write_text("\n".join([f"{columns},kind", *lines]) + "\n")
        return path, x, y

    def example(self, table, settings, out=subprocess.PIPE):
        process = self.enterContext(subprocess.Popen(
            [EXAMPLE, table, "client.server_timeout_s=200", *settings.split()], stdout=out, stderr=subprocess.PIPE,
            text=True))
        self.addCleanup(process.kill)
        return process

    def end_of(self, example, code=0):
        out, log = example.communicate(timeout=LIMIT_S)
        self.assertEqual(example.returncode, code, log)
        return out, log

    def program(self, command, settings):
        keys = [word for setting in settings.split() for word in f"--{setting}".split("=")]
        started = Started([PROGRAM, command, "--run.threads", "1", "--client.server_timeout_s", "200", *keys],
                          self.new_path())
        self.addCleanup(started.kill)
        return started

    def private_server(self, settings):
        address, folder = address_of(self.free_port()), self.new_path()
        test = self.table(50)[0]
        server = self.program("server", f"""server.listen={address} run.out={folder} server.client_timeout_s=200
            data.own=true data.path={test} data.test_path={test} data.clients=2 cohort.fraction=1 model.name=logistic
            run.rounds=4 client.lr=0.5 client.lr_schedule=exponential client.batch_size=0 client.local_epochs=3
            compression.up=one_bit compression.min_size=0 privacy.placement=client privacy.mechanism=gaussian
            privacy.clip_norm=0.4 privacy.noise_multiplier=0.05 data.classes=ash,birch,cedar {settings}""")
        return server, folder, f"server.connect={address}"

    def test_it_shares_a_private_run_with_the_program_and_stays_small(self):
        keys = self.new_path()
        subprocess.run([PROGRAM, "keygen", keys, "--clients", "2"], check=True, capture_output=True)
        server, folder, connect = self.private_server(
            f"security.key_file={keys}/secret/server.key security.clients={keys}/clients")
        link = [f"{connect} client.id={k} security.key_file={keys}/secret/{k}.key security.server_key={keys}/server.pub"
                for k in range(2)]
        # A full pipe holds the example at its last line, so that its memory can be read.
        reader, writer = os.pipe()
        os.write(writer, b" " * fcntl.fcntl(writer, fcntl.F_GETPIPE_SZ))
        example = self.example(self.table(40, "c,a,b")[0], link[0], writer)
        os.close(writer)
        with os.fdopen(reader) as out:
            self.finish(self.program("client", f"{link[1]} data.path={self.table(30)[0]} model.out={keys}.safetensors"))
            status, maps = (pathlib.Path(f"/proc/{example.pid}/{name}").read_text() for name in ("status", "maps"))
            printed = rows_in(out.read())
        self.assertRegex(self.end_of(example)[1], "(?s)by the run's data.columns.*accepted privacy: epsilon")
        self.finish(server)

        update = 96 + 2 + 8  # a header, twelve bits and two means
        self.assertEqual([(line["clients"], line["bytes_up"]) for line in rounds_in(folder)], [(2, 2 * update)] * 4)
        np.testing.assert_array_equal(printed, weights_in(folder / "model.safetensors"))
        np.testing.assert_array_equal(printed, weights_in(keys.with_suffix(".safetensors")))
        self.assertIn("libgossamer.so", maps)
        self.assertEqual(re.findall("lib(?:torch|c10|mpi|stb|png|jpeg|tiff|webp)", maps), [])
        peak = int(re.search(r"VmHWM:\s*(\d+) kB", status)[1]) * 1024
        print(f"c_client: {peak / 1e6:.1f} MB at most")
        self.assertLess(peak, 25e6)

    def test_it_gives_the_model_of_the_programs_client(self):
        """With the same noise, so that training, clipping, noise and one_bit's residuals all have to agree."""
        tables, seed, models = [self.table(40, "c,a,b")[0], self.table(30)[0]], "privacy.insecure_seed=7", []
        for in_c in (True, False):
            server, folder, connect = self.private_server(seed)
            sites = [f"{connect} {seed} client.id={k}" for k in range(2)]
            examples = [self.example(tables[0], sites[0])] if in_c else []
            files = [f"data.path={table} data.test_path={self.table(5)[0]} model.send=none" for table in tables]
            self.finish(*(self.program("client", f"{sites[k]} {files[k]}") for k in range(len(examples), 2)), server)
            for example in examples:
                self.end_of(example)
            models.append(weights_in(folder / "model.safetensors"))
        np.testing.assert_allclose(*models, atol=1e-5, rtol=0)

    def test_two_of_them_compute_federated_averaging(self):
        model = {"fc.weight": np.full((3, 3), 0.25, np.float32), "fc.bias": np.arange(3, dtype=np.float32)}
        server = self.serve(model, "data.clients=2 run.rounds=5 client.lr=0.3 client.batch_size=0 client.local_steps=2")
        sites = [self.table(rows, labels=range(3)) for rows in (40, 10)]
        examples = [self.example(table, self.connect) for table, _, _ in sites]
        printed = [rows_in(self.end_of(example)[0]) for example in examples]
        self.finish_serving(server)

        def trained(w, x, y):
            x = np.column_stack([x, np.ones(len(x))])
            for _ in range(2):
                p = np.exp(x @ w.T)
                w = w - 0.3 * (p / p.sum(axis=1, keepdims=True) - np.eye(3)[y]).T @ x / len(x)
            return w
        expected = np.column_stack(list(model.values()))
        for _ in range(5):
            expected = sum(trained(expected, x, y) * len(x) / 50 for _, x, y in sites)
        for rows in (*printed, np.column_stack(list(server.loaded(model).values()))):
            np.testing.assert_allclose(rows, expected, atol=1e-5, rtol=0)

    def test_it_refuses_a_file_that_does_not_fit_and_stops_on_a_signal(self):
        self.serve({"fc.weight": np.zeros((3, 2), np.float32), "fc.bias": np.zeros(3, np.float32)}, "data.clients=2")
        table = self.new_path()
        for text, code, line in [("a,b,c,y\n1,2,3,0\n", c.TENSOR, "fc.weight: shape [3, 3] here, [3, 2] in the run"),
                                 ("a,b,y\n1,2,0\n1,nan,0\n", c.FILE, 'row 2: b = "nan"; expected a number'),
                                 ("a,b,y\n1,2,3\n", c.FILE, 'row 1: label "3"; expected one of the run\'s 3 classes'),
                                 ("a,b,y\n1,2\n", c.FILE, "row 1 has 2 columns; expected 3"),
                                 ("", c.FILE, "expected a header and rows")]:
            table.write_text(text)
            self.assertIn(line, self.end_of(self.example(table, self.connect), code)[1])
        table.write_bytes(b"\xef\xbb\xbfa, b, y\r\n1, 2, 0\r\n\r\n")
        example = self.example(table, self.connect)
        self.assertTrue(any("taking part as client" in line for line in example.stderr))
        example.send_signal(signal.SIGINT)
        self.assertEqual(self.end_of(example)[0], "")


def small_model():
    return {"w": np.array([[1, 2, 3], [4, 5, 6]], np.float32), "frozen": np.array([7, 8], np.float32),
            "buffer": np.array(9, np.int64)}


class Calls(Loops):
    def test_the_library_exports_the_header_and_nothing_else(self):
        listed = subprocess.check_output(["nm", "-D", "--defined-only", c.LIBRARY], text=True)
        self.assertEqual({line.split()[2].split("@")[0] for line in listed.splitlines() if line.split()[1] != "A"},
                         set(re.findall(r"^\w[\w *]* (gossamer_\w+)\(", HEADER.read_text(), re.M)))
        self.assertEqual(c.library.gossamer_interface_version(), 1007)

    def test_types_metrics_and_evaluations(self):
        model = {**small_model(), "half": np.ones(2, np.float16), "double": np.ones(1),
                 "buffer_flag": np.zeros(1, bool), "brain": np.array([0x3F80], np.uint16)}  # 1 as a bfloat16
        server = self.serve(model, "data.clients=2 run.rounds=2 server.evaluate=clients client.lr=0.5 "
                                   "client.lr_schedule=exponential client.lr_schedule.exponential.factor=0.5")
        clients = [self.join(model, f"client.id={k}", evaluates=True, examples=n) for k, n in enumerate((3, 1))]
        self.assertEqual(clients[0].setting("client.lr"), "0.5")
        seeds = set()
        for number in (1, 2):
            for k, client in enumerate(clients):
                request = self.expect(client, c.TRAIN)
                self.assertEqual((request.client, request.round, request.learning_rate), (k, number, 0.5 ** number))
                seeds.add(request.seed)
                own = client.loaded(model)
                for name in ("w", "half", "double", "buffer"):
                    own[name] += 4 * k + 1  # the mean is 2
                own["buffer_flag"][:] = True
                own["brain"] += k if number == 1 else 0
                del own["frozen"]
                client.answer(own, {"f1": 0.5 * k}, loss=4.0 * k)
            for k, client in enumerate(clients):
                self.expect(client, c.EVALUATE)
                self.assertEqual(client.loaded(model)["buffer"], 9 + 2 * number)
                client.answer({}, examples=10, accuracy=0.2 + 0.6 * k, loss=1.0)
        for client in clients:
            self.expect(client, c.FINISHED)
            final = client.loaded(model)
            client.close()
            for name in ("w", "half", "double", "buffer"):
                np.testing.assert_array_equal(final[name], model[name] + 4)
            self.assertEqual((final["buffer_flag"][0], final["brain"][0], final["frozen"][0]), (True, 0x3F80, 0))
        self.assertEqual(len(seeds), 4)
        self.assertEqual(sum("tensor double is F64" in line for line in self.log), 3)
        recorded = [json.loads(self.expect(server, c.RECORDED).text) for _ in range(2)]
        self.assertEqual(recorded, rounds_in(self.folder))
        self.assertEqual((recorded[1]["metrics"], recorded[1]["train_loss"]), ({"f1": 0.125}, 1))
        self.assertAlmostEqual(recorded[1]["test_accuracy"], 0.5)

    def test_rounding_does_not_return_as_an_update(self):
        """Each round adds a quarter of a step of float16, which adds up only if the server keeps it."""
        model = {"w": np.array([1024], np.float16)}
        server = self.serve(model, "data.clients=1 run.rounds=8 server.lr=0.25")
        client = self.join(model)
        while client.next().task == c.TRAIN:
            client.answer({"w": client.loaded(model)["w"] + np.float16(1)})
        client.close()
        self.finish_serving(server)
        self.assertEqual(server.loaded(model)["w"][0], 1026)

    def test_a_resumed_run_gives_the_same_model(self):
        model = {"w": np.zeros(300, np.float32)}

        def run(name, settings):
            server = self.serve(model, f"data.clients=1 compression.up=one_bit server.checkpoint_every=1 {settings} "
                                       f"run.out={self.top}/{name}")
            client = self.join(model, f"client.id=0 client.state_dir={self.top}/{name}-state")
            while (request := client.next()).task == c.TRAIN:
                step = np.random.default_rng(request.seed).standard_normal(300, np.float32)
                client.answer({"w": client.loaded(model)["w"] + step})
            client.close()
            self.finish_serving(server)
            return server.loaded(model)["w"]
        whole = run("whole", "run.rounds=4")
        self.assertFalse(np.array_equal(run("parts", "run.rounds=2"), whole))
        np.testing.assert_array_equal(run("parts", "run.rounds=4 run.resume=true"), whole)
        again = run("again", f"run.rounds=1 server.lr=1e-9 model.initial={self.top}/whole/model.safetensors")
        np.testing.assert_allclose(again, whole, atol=1e-6, rtol=0)

    def test_a_server_has_its_loop_evaluate(self):
        model = small_model()
        server = self.serve(model, "data.clients=1 run.rounds=3", evaluates=True)
        client = self.join(model)
        for number in (1, 2):
            self.expect(client, c.TRAIN)
            client.answer({**model, "w": client.loaded(model)["w"] + 1})
            self.expect(server, c.EVALUATE)
            np.testing.assert_array_equal(server.loaded(model)["w"], model["w"] + number)
            if number == 1:
                self.refused(c.VALUE, "accuracy = 75;", server.answer, {}, examples=4, accuracy=75)
                server.answer({}, examples=4, accuracy=0.75)
                self.assertEqual(json.loads(self.expect(server, c.RECORDED).text)["test_accuracy"], 0.75)
        server.fail("no test rows")
        self.refused(c.RUN, "no test rows", client.next)
        self.refused(c.RUN, "no test rows", server.next)

    def test_wrong_calls_have_a_code_and_a_line_and_change_nothing(self):
        model = small_model()
        server = self.serve(model, "data.clients=1 run.rounds=1")
        client = self.open("join", self.connect)
        self.refused(c.CALL, "known from GOSSAMER_DECLARE on", client.setting, "client.lr")
        request = self.expect(client, c.DECLARE)
        self.assertEqual([(t.name, t.role, t.shape[:t.rank]) for t in request.tensors[:request.tensor_count]],
                         [(b"w", c.PARAMETER, [2, 3]), (b"buffer", c.BUFFER, [])])
        self.refused(c.CONFIG, "nearest known one is client.lr", client.setting, "client.lrr")
        self.refused(c.CALL, "has no model to load", client.load, model)
        self.refused(c.TENSOR, "frozen tensors have other values", client.answer,
                     {**model, "frozen": model["frozen"] + 1}, examples=1)
        client.answer(model, examples=1)

        self.expect(client, c.TRAIN)
        self.refused(c.CALL, "is open", client.next)
        self.refused(c.CALL, "call gossamer_load() first", client.answer, model)
        client.load(model)
        w = model.pop("w")
        for wrong, line in [({"v\n": w}, r"tensor v\n: not in the run's model, which has w [2, 3]"),
                            ({}, "tensor w [2, 3]: is in the run's model, and missing here"),
                            ({"w": w.reshape(3, 2)}, "tensor w: shape [3, 2] here, [2, 3] in the run"),
                            ({"w": w.astype(np.float64)}, "tensor w: type F64 here, F32 in the run")]:
            for function in (client.load, client.answer):
                self.refused(c.TENSOR, line, function, {**model, **wrong})
        model["w"] = w
        self.refused(c.VALUE, "tensor w: element 4 is NaN", client.answer, {**model, "w": np.where(w == 5, np.nan, w)})
        self.refused(c.VALUE, "tensor buffer: has the integer", client.answer, {**model, "buffer": np.array(2 ** 24)})
        self.refused(c.VALUE, "loss = inf", client.answer, model, loss=np.inf)
        self.refused(c.CALL, "result.size = 0", client.answer, model, size=0)
        self.refused(c.CALL, "result.examples = -1", client.answer, model, examples=-1)
        self.refused(c.CALL, "result.tensors is null", client.answer, model, tensors=None)
        self.refused(c.CALL, "metric", client.answer, model, {"": 1.0})
        for field, value, status, line in [("name", None, c.CALL, "name is null"),
                                           ("data", None, c.CALL, "data is null"),
                                           ("shape", None, c.CALL, "shape is null"), ("type", 13, c.CALL, "type = 13"),
                                           ("role", -1, c.CALL, "role = -1"), ("rank", 2 ** 40, c.CALL, "rank = "),
                                           ("role", c.BUFFER, c.TENSOR, "role buffer here, parameter in the run"),
                                           ("name", b"buffer", c.TENSOR, "tensor buffer: comes twice")]:
            tensors = c.tensors_of(model)
            setattr(tensors[2], field, value)
            self.refused(status, line, client.answer, model, tensors=tensors)
        here, number, out = client.pointer, client.request.id, ctypes.byref(ctypes.c_void_p())
        for line, *arguments in [("handle", "join", None, 0, 0, None), ("settings", "serve", None, 1, 0, out),
                                 ("handle", "next", None, 0, out), ("request", "next", here, 0, None),
                                 ("tensors", "load", here, number, None, 1), ("result", "answer", here, number, None),
                                 ("reason", "fail", here, number, None), ("key", "setting", here, None, out),
                                 ("called_off", "called_off", here, number, None)]:
            self.refused(c.CALL, f"{line} is null", c.call, *arguments)
        self.refused(c.CALL, "expected an id from gossamer_next()", c.call, "fail", here, number + 1, b"")

        client.answer({**model, "w": w * 2})
        self.refused(c.CALL, "has its answer", client.answer, model)
        for _ in range(2):
            self.expect(client, c.FINISHED)
        client.close()
        self.finish_serving(server)
        np.testing.assert_array_equal(server.loaded(model)["w"], w * 2)

    def test_keys_are_refused_by_name(self):
        for setting, status, line in [("client.lr", c.CONFIG, "client.lr: expected NAME=VALUE"),
                                      ("client.lrr=1", c.CONFIG, "client.lr"),
                                      ("privacy.setup_noise=2", c.CONFIG, "privacy.setup_noise = 2: "),
                                      ("algorithm.name=scaffold", c.CONFIG, "algorithm.name = scaffold: "),
                                      ("server.evaluate=clients data.target=number", c.CONFIG, "data.target = number"),
                                      ("client.state_dir=states", c.CONFIG, "client.id = -1: "),
                                      ("model.out=m.safetensors", c.CONFIG, "model.out = m.safetensors: "),
                                      (f"security.key_file={self.top}/0.key security.server_key=s", c.FILE, "0.key")]:
            self.refused(status, line, self.open, "join", f"server.connect={address_of(self.free_port())} {setting}",
                         evaluates=True)
        self.serve(small_model(), "data.clients=1 server.evaluate=clients")
        self.refused(c.CONFIG, "server.evaluate = clients: ", self.open("join", self.connect).next)
        self.refused(c.CONFIG, "client.lr = 0.05 here, 0.1 at the server",
                     self.open("join", f"{self.connect} client.lr=0.05", evaluates=True).next)
        server = self.open("serve", f"server.listen=tcp://127.0.0.1:* run.out={self.new_path()}")
        self.expect(server, c.DECLARE)
        self.refused(c.TENSOR, "tensor w: a parameter of type I64", server.answer, {"w": np.zeros(2, np.int64)})
        self.refused(c.VALUE, "tensor w: element 0 is infinite", server.answer, {"w": np.array([np.inf])})

    def test_a_private_client_keeps_its_failures_to_itself(self):
        model = {"w": np.zeros(100, np.float32)}
        server = self.serve(model, "data.clients=1 run.rounds=2 privacy.placement=client privacy.mechanism=gaussian "
                                   "privacy.clip_norm=1 privacy.noise_multiplier=0.5")
        client = self.join(model)
        self.expect(client, c.TRAIN)
        client.answer({"w": client.loaded(model)["w"] * np.float32("nan")}, {"secret\n": 1.0}, loss=3.0)
        self.expect(client, c.TRAIN)
        client.fail("a secret row")
        self.expect(client, c.FINISHED)
        client.close()
        self.finish_serving(server)
        self.assertEqual([line["clients"] for line in rounds_in(self.folder)], [1, 1])
        self.assertAlmostEqual(server.loaded(model)["w"].std(), 2 ** 0.5, delta=0.8)  # 8 standard errors
        self.assertNotIn("secret", "".join(path.read_text() for path in self.folder.glob("*.json*")))
        self.assertEqual([sum(text in line for line in self.log) for text in ("is NaN", "a secret row")], [1, 1])

    def test_work_is_called_off_and_a_failure_puts_a_client_out(self):
        model = small_model()
        server = self.serve(model, "data.clients=2 run.rounds=5")
        failing, patient = self.join(model), self.join(model)
        self.expect(failing, c.TRAIN)
        failing.fail("out of paper")
        self.refused(c.RUN, "this client is out of the run", failing.next)
        self.expect(patient, c.TRAIN)
        self.assertFalse(patient.called_off())
        with concurrent.futures.ThreadPoolExecutor() as pool:
            pool.submit(server.close)  # it waits for its clients to go
            deadline = time.monotonic() + LIMIT_S
            while not patient.called_off():
                self.assertLess(time.monotonic(), deadline)
                time.sleep(0.01)
            self.assertEqual((self.expect(patient, c.FINISHED).text, patient.request.tensor_count), (b"signal", 0))
            patient.close()

    def test_a_server_that_is_gone(self):
        address, model = address_of(self.free_port()), small_model()
        never = self.open("join", f"server.connect={address} client.server_timeout_s=0.1")
        for _ in range(2):
            self.refused(c.RUN, f"no message from the server at {address}", never.next)
        self.assertEqual(self.open("join", f"server.connect={address}").next(0).task, c.IDLE)  # and it closes at once

        server = self.serve(model, "data.clients=1")
        for patience in (0.5, 2, 8, 32):  # the shortest one that a busy machine allows
            late = self.open("join", f"{self.connect} client.server_timeout_s={patience}")
            with contextlib.suppress(c.Refusal):
                self.expect(late, c.DECLARE)
                break
        server.close()
        late.answer(model, examples=1)
        self.refused(c.RUN, "no message from the server at", late.next, -1)


if __name__ == "__main__":
    unittest.main()
