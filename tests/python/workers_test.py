"""What reaches the workers of simulate(), and what a state or a server leaves behind, without a framework."""

import multiprocessing
import os
import pickletools
import socket
import threading
import unittest
import unittest.mock

import numpy as np

import gossamer
from federations import LIMIT_S, Federations, small_model
from gossamer import devices, states
from gossamer.simulation import placement, shipment
from simulations import simulate, train

ONE_ROUND = """
    def final(train_client, workers):
        config = {"run.rounds": 1, "run.out": f"run{workers}"}
        return gossamer.simulate(train_client, {"w": np.zeros(3)}, examples=[1], config=config,
                                 workers=workers).model["w"].tolist()
"""


class Scripts(Federations):
    def test_python_without_memfd_create(self):
        with unittest.mock.patch.dict(vars(os)):
            vars(os).pop("memfd_create", None)
            run = simulate(self.folder, workers=1)
        self.assertEqual(run.model_sha256, simulate(self.top / "alone").model_sha256)

    def test_an_error_of_the_system_is_not_blamed_on_the_function(self):
        with unittest.mock.patch.object(shipment, "memory_file", side_effect=AttributeError("of the system")):
            self.refused(AttributeError, "of the system", simulate, self.folder, workers=1)

    def test_the_variable_that_cannot_be_pickled_is_named(self):
        sizes, guards = [1, 2], {"rows": threading.Lock()}

        def rows():
            return [guards[name] for name in sizes]

        self.refused(gossamer.UsageError, "rows() uses the variable 'guards', which cannot go to a worker: cannot pick",
                     simulate, self.folder, lambda work: train(rows() and sizes), workers=1)

    def test_settings_that_the_script_changes_in_its_modules(self):
        (self.top / "task.py").write_text(
            "import dataclasses\n@dataclasses.dataclass\nclass Options:\n    epochs: int = 1\n"
            "RATE, options, names, is_loaded, rows = 0.5, Options(), [], False, None\n"
            "def load():\n    global is_loaded, rows\n"
            "    if not is_loaded:\n        is_loaded, rows = True, range(5)\n    return rows\n")
        (self.top / "late.py").write_text("import task\ntask.names.append('late')\nscale = 1\n")
        out, errors = self.end_of(self.script(ONE_ROUND + """
    import late, task
    task.RATE, task.options.epochs, late.scale = 0.25, 3, 10
    task.load()

    def train_client(work):
        import late
        w = work.arrays()["w"] + [task.RATE * late.scale, task.options.epochs, len(task.names) + len(task.load())]
        work.submit({"w": w})

    print(final(train_client, 1))
        """))
        self.assertEqual(out, "[2.5, 3.0, 6.0]\n")
        self.assertIn("task.is_loaded is True in the script and False in a worker", errors)

    def test_the_name_of_loaded_data_does_not_come_without_the_data(self):
        (self.top / "task.py").write_text(
            "import numpy as np\ncurrent, table = None, np.zeros(3)\n"
            "def load(name):\n    global current, \\\n        table\n"
            "    if current != name:\n        current, table = name, np.ones(3)\n    return table\n")
        out, _ = self.end_of(self.script(ONE_ROUND + """
    import task
    task.load("iris")
    print(final(lambda work: work.submit({"w": work.arrays()["w"] + task.load("iris")}), 1))
        """))
        self.assertEqual(out, "[1.0, 1.0, 1.0]\n")

    def test_processes_of_a_worker_find_the_classes_and_functions_of_the_script(self):
        out, _ = self.end_of(self.script(ONE_ROUND + """
    import dataclasses, multiprocessing
    print("started")
    offset = 0

    @dataclasses.dataclass
    class Row:
        value: int

    def prepare(value):
        global offset
        offset = value

    def shifted(row):
        return Row(row.value + offset)

    def train_client(work):
        w = work.arrays()["w"]
        for index, method in enumerate(("fork", "spawn", "forkserver")):
            with multiprocessing.get_context(method).Pool(1, prepare, (10,)) as pool:
                w[index] = pool.apply_async(shifted, (Row(index),)).get(200).value
        work.submit({"w": w})

    print(final(train_client, 1))
        """))
        self.assertEqual(out, "started\n[10.0, 11.0, 12.0]\n")

    def test_workers_share_a_gpu(self):
        def reporting(work):
            work.submit(work.arrays(), metrics={"loss": os.environ["XLA_PYTHON_CLIENT_PREALLOCATE"] == "false"})

        self.enterContext(unittest.mock.patch.object(os, "sched_getaffinity", return_value=range(6)))
        for has_gpu, workers in ((False, 3), (True, 1)):
            with unittest.mock.patch.object(devices, "has_accelerator", return_value=has_gpu):
                self.assertEqual(placement.default_workers(threads=2), workers)
        self.assertEqual(simulate(self.folder, reporting, workers=1).records[0]["train_loss"], 1)


class States(unittest.TestCase):
    def test_a_state_of_either_numpy_opens(self):
        data = states.dumps({"momentum": np.arange(3.0), "rate": np.float32(2)})
        for package in (b"numpy.core", b"numpy._core"):
            renamed = b""
            places = [(code.name, text, start) for code, text, start in pickletools.genops(data)]
            for (code, text, start), (_, _, end) in zip(places, [*places[1:], ("", "", len(data))]):
                if code == "SHORT_BINUNICODE" and "core." in text:
                    name = package + text.partition("core")[2].encode()
                    renamed += bytes([data[start], len(name)]) + name
                elif code != "FRAME":
                    renamed += data[start:end]
            self.assertIn(package, renamed)
            state = states.loads(renamed)
            self.assertEqual((state["momentum"].tolist(), state["rate"]), ([0, 1, 2], 2))


class Forks(Federations):
    def test_a_fork_of_the_server_does_not_keep_its_port(self):
        context = multiprocessing.get_context("fork")
        has_started, may_end = context.Event(), context.Event()
        fork = context.Process(target=lambda: (has_started.set(), may_end.wait(LIMIT_S)))
        server = self.serve(small_model())
        fork.start()
        self.addCleanup(fork.join)
        self.addCleanup(may_end.set)
        self.assertTrue(has_started.wait(LIMIT_S))
        self.site()
        self.assertEqual(server.result(LIMIT_S).summary["rounds"], 2)
        socket.create_server(("127.0.0.1", int(self.address.rpartition(":")[2]))).close()


if __name__ == "__main__":
    unittest.main()
