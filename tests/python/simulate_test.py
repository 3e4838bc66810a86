"""simulate() computes what a federation of real clients computes, with any number of workers."""

import contextlib
import importlib.util
import io
import json
import os
import pty
import random
import signal
import sys
import types
import unittest
import unittest.mock

import numpy as np

import gossamer
import simulations
from federations import LIMIT_S, Federations
from gossamer.progress import Progress, text_curve
from gossamer.simulation import shipment
from simulations import SIZES, evaluate, initial, simulate, train


def has(package):
    return unittest.skipUnless(importlib.util.find_spec(package), f"{package} is not installed")


class Results(Federations):
    def test_a_round_is_the_weighted_mean(self):
        def shift(work):
            model = work.arrays()
            model["w"] += work.client
            work.submit(model, metrics={"loss": work.client, "own": 2 * work.client})

        run = simulate(self.folder, shift, model={"w": np.ones(3, np.float32)})
        mean = np.average(range(4), weights=SIZES[:4])
        np.testing.assert_allclose(run.model["w"], 1 + 4 * mean, rtol=1e-6)
        self.assertEqual([record["round"] for record in run.records], [1, 2, 3, 4])
        self.assertAlmostEqual(run.records[0]["train_loss"], mean, 5)
        self.assertAlmostEqual(run.records[0]["metrics"]["own"], 2 * mean, 5)
        self.assertTrue((run.folder / "model.safetensors").is_file())
        self.assertFalse((run.folder / "model.pt").exists())

    def test_workers_and_real_clients_give_one_model(self):
        config = {"compression.up": "one_bit", "compression.min_size": 16, "cohort.fraction": 0.75, "run.rounds": 15}
        runs = [simulate(self.top / str(workers), config=config, workers=workers, evaluate=evaluate)
                for workers in (0, 1, 2)]
        server = self.serve(initial(), [simulations.keys(self.folder), config], clients=4, evaluate=evaluate)
        sites = [self.site(train, config={"client.id": client}, examples=SIZES[client]) for client in range(4)]
        runs.append(server.result(LIMIT_S))
        for run in runs:
            self.assertEqual(run.model_sha256, runs[0].model_sha256)
            self.assertEqual(run.summary["bytes_up"], runs[0].summary["bytes_up"])
            self.assertEqual(run.summary["final_test_loss"], runs[0].summary["final_test_loss"])
            self.assert_equal_models(run.model, sites[0].result(LIMIT_S))
        self.assertLess(runs[0].summary["final_test_loss"], 0.8 * evaluate(initial())["loss"])

    def test_the_given_model_and_the_global_generators_stay_as_they_are(self):
        model = initial()

        def in_place(work):
            work.load(model)["fc2.bias"] += np.random.rand(3).astype(np.float32) + np.float32(random.random())
            work.submit(model)

        np.random.seed(5)
        runs = [simulate(self.top / str(workers), in_place, model=model, workers=workers, evaluate=evaluate)
                for workers in (0, 2)]
        self.assertEqual(np.random.rand(), np.random.RandomState(5).rand())
        self.assert_equal_models(model, initial())
        self.assertEqual(runs[0].model_sha256, runs[1].model_sha256)
        self.assertNotEqual(simulate(self.folder, in_place, {"run.seed": 2}, model=model).model_sha256,
                            runs[0].model_sha256)

    def test_ctrl_c_and_resumption_keep_the_clients_states(self):
        def interrupting(work):
            if (work.round, work.client) == (3, 1):
                os.kill(os.getpid(), signal.SIGINT)
            train(work)

        def forgetting(work):
            if work.round == 4:
                work.state.clear()
            train(work)

        config = {"run.rounds": 60, "server.checkpoint_every": 100}
        self.addCleanup(signal.signal, signal.SIGINT, signal.signal(signal.SIGINT, signal.default_int_handler))
        self.refused(KeyboardInterrupt, "run.resume", simulate, self.folder, interrupting, config)
        stopped = gossamer.Run(self.folder).summary
        self.assertEqual(stopped["stopped_by"], "signal")
        self.assertIn(stopped["rounds"], (2, 3))
        resumed = simulate(self.folder, config=[config, {"run.resume": True}], workers=1)
        self.assertEqual([record["round"] for record in resumed.records], list(range(1, 61)))
        self.assertEqual(resumed.model_sha256, simulate(self.top / "straight", config=config).model_sha256)
        self.assertNotEqual(resumed.model_sha256, simulate(self.top / "other", forgetting, config).model_sha256)

    def test_a_run_that_has_ended_early_trains_on_only_without_that_key(self):
        for reason, value in (("target_accuracy", 0.5), ("patience", 1)):
            for topology in ("parameter_server", "gossip"):
                def run(more):
                    config = {"topology.name": topology, "server.checkpoint_every": 1, "run.resume": True, **more}
                    summary = simulate(self.top / reason / topology, config=config,
                                       evaluate=lambda model: {"accuracy": 0.5}).summary
                    return summary["stopped_by"], summary["rounds"], summary["model_sha256"]

                ended = run({f"run.{reason}": value})
                self.assertEqual(ended[:2], (reason, 2 if reason == "patience" else 1))
                self.assertEqual(run({f"run.{reason}": value}), ended)
                self.assertEqual(run({})[:2], ("rounds", 4))

    def test_clients_evaluate(self):
        run = simulate(self.folder, evaluate_client=simulations.evaluate_client)
        losses = [simulations.forward(run.model, *simulations.rows(client + 60))[2]["loss"] for client in range(4)]
        self.assertAlmostEqual(run.summary["final_test_loss"], np.average(losses, weights=SIZES[:4]), 5)

    def test_a_script_without_a_guard(self):
        out, _ = self.end_of(self.script("""
            import dataclasses, functools
            print("started")
            model, data = {"w": np.zeros(2, np.float32)}, np.arange(8, dtype=np.float32).reshape(4, 2)

            @dataclasses.dataclass
            class Visits:
                count: int = 0

            @functools.cache
            def rows(client):
                return data[client]

            def train_client(work):
                assert os.environ["OMP_NUM_THREADS"] == "3" and sys.argv[0].endswith(".py")
                work.state.setdefault("visits", Visits()).count += 1
                work.load(model)["w"] += rows(work.client) * work.state["visits"].count
                work.submit(model)

            config = {"run.rounds": 2, "cohort.fraction": 1}
            run = gossamer.simulate(train_client, model, examples=[1] * 4, config=config, workers=1, threads=3)
            print(run.model["w"].tolist(), run.folder.relative_to(os.getcwd()))
        """))
        self.assertEqual(out, "started\n[9.0, 12.0] runs/run\n")

    def test_a_private_run_that_cannot_learn_is_warned_of(self):
        noise = {"privacy.mechanism": "gaussian", "privacy.placement": "client", "privacy.clip_norm": 1,
                 "privacy.target_epsilon": 8, "run.rounds": 1}
        simulate(self.folder, lambda work: work.submit(work.arrays()), noise, 2, {"w": np.zeros(5000, np.float32)})
        self.assertRegex(self.log.text, "WARNING .*unlikely to learn.*; use privacy.placement = example")

    def test_a_model_that_is_too_small_to_compress_is_named(self):
        config = {"compression.up": "one_bit", "run.rounds": 1}
        for level, given in (("INFO", {}), ("WARNING", {"compression.min_size": 49})):
            with self.assertLogs("gossamer", "INFO") as log:
                simulate(self.top / level, config={**config, **given})
            self.assertRegex("\n".join(log.output), f"(?m)^{level}.*compression.up = one_bit: compresses nothing")
        with self.assertNoLogs("gossamer", "WARNING"):
            simulate(self.top / "large", config={**config, "compression.min_size": 48})

    def test_wrong_arguments_leave_no_folder(self):
        file = self.enterContext(open(os.devnull, "w"))
        for kind, line, named in (
                (gossamer.UsageError, "examples has type int; expected a list", {"examples": 4}),
                (gossamer.UsageError, "examples[1] = -1; expected an integer from 0", {"examples": [3, -1]}),
                (gossamer.UsageError, "workers = -1", {"workers": -1}),
                (gossamer.UsageError, "train_client has type dict", {"train_client": {}}),
                (gossamer.UsageError, "or use workers=0", {"train_client": lambda work: file.write("")}),
                (gossamer.ConfigError, "compression.up", {"config": {"compression.upp": "one_bit"}}),
                (gossamer.ConfigError, "algorithm.name = scaffold", {"config": {"algorithm.name": "scaffold"}}),
                (gossamer.ConfigError, "data.clients", {"config": {"data.clients": 3}}),
                (gossamer.ConfigError, "evaluate_client=",
                 {"config": {"server.evaluate": "clients"}, "evaluate": evaluate})):
            with self.subTest(line):
                self.refused(kind, line, gossamer.simulate, **{
                    "train_client": train, "model": initial(), "examples": [1, 2], **named,
                    "config": [{"run.out": self.folder}, named.get("config")]})
                self.assertFalse(self.folder.exists())


class Shipments(unittest.TestCase):
    def test_views_are_stored_once_and_written_privately(self):
        data = np.arange(100_000, dtype=np.float32)
        value = [data[start:] for start in range(50, 0, -1)] + [data[:0], data[::3], np.ones((3, 2)).T]
        descriptor = shipment.pack(value)
        self.addCleanup(os.close, descriptor)
        self.assertLess(os.fstat(descriptor).st_size, 1.5 * data.nbytes)
        first, second = shipment.unpack(descriptor), shipment.unpack(descriptor)
        first[0][0] = -1
        self.assertEqual(first[1][1], -1)
        for found, expected in zip(second, value, strict=True):
            np.testing.assert_array_equal(found, expected)


class Views(Federations):
    def run_of(self, rounds=4):
        return simulate(self.folder, config={"run.rounds": rounds, "run.eval_every": 2},
                        evaluate=lambda model: {**evaluate(model), "<b>$_$": 1})

    def test_a_text_curve(self):
        lines = text_curve("loss", [(1, 4.0), (2, 2.0), (3, 0.5)]).splitlines()
        self.assertEqual([lines[0], lines[1], lines[7], *lines[12:]],
                         ["loss: 0.5", "         4 |*", "           |   *", "       0.5 |      *",
                          "           +-------", "      round 1     3"])
        self.assertIn("7 |*", text_curve("loss", [(1, 7.0)]))

    def test_a_run_without_pandas_and_matplotlib(self):
        run = self.run_of()
        self.enterContext(unittest.mock.patch.dict(sys.modules, {"pandas": None, "matplotlib.pyplot": None}))
        self.assertTrue(run.curve().startswith(f"test_accuracy: {run.summary['final_test_accuracy']:.4g}\n"))
        self.assertTrue(run.curve("client").startswith("train_client: "))
        self.refused(gossamer.UsageError, "no dice; it has round, ", run.curve, "dice")
        self.refused(ImportError, "pip install pandas", lambda: run.metrics)
        self.refused(ImportError, "pip install matplotlib", run.plot)
        self.assertIn("4 rounds, test_accuracy", repr(run))
        self.refused(gossamer.FileError, "summary.json is missing", gossamer.Run, self.top)

    @has("pandas")
    def test_the_data_frame(self):
        run = self.run_of()
        self.assertEqual(list(run.metrics.index), [1, 2, 3, 4])
        self.assertEqual(list(run.metrics["test_<b>$_$"].dropna().index), [2, 4])
        self.assertEqual(run.metrics.loc[3, "train_client"], run.records[2]["metrics"]["client"])

    @has("matplotlib")
    def test_the_plot(self):
        from matplotlib.figure import Figure
        run, figure = self.run_of(), Figure()
        ax = run.plot("loss", x="bytes_up", ax=figure.subplots())
        self.assertEqual(ax.lines[0].get_xydata()[-1].tolist(),
                         [run.summary["bytes_up"], run.summary["final_test_loss"]])
        self.assertEqual(len(run.plot("<b>$_$", ax=ax).lines), 2)
        figure.savefig(io.BytesIO(), format="svg")

    def test_progress_in_a_terminal_and_in_a_log(self):
        screen, device = pty.openpty()
        self.addCleanup(os.close, screen)
        with open(device, "w") as terminal, contextlib.redirect_stderr(terminal):
            simulate(self.folder, evaluate=evaluate, progress=None)
            shown = b""
            while not shown.endswith(b"\n"):
                shown += os.read(screen, 4096)
        self.assertRegex(shown.decode().split("\r\x1b[K")[-1], r"^round 4/4  test_accuracy [01]")
        for progress, expected in ((None, r"^\Z"), (True, r"^round 1/4  train_loss .*\n(.*\n)*round 4/4 .*\n\Z")):
            with contextlib.redirect_stderr(io.StringIO()) as log:
                simulate(self.top / str(progress), progress=progress)
            self.assertRegex(log.getvalue(), expected)

    def test_progress_in_a_notebook(self):
        display = unittest.mock.Mock()
        ipython = types.SimpleNamespace(get_ipython=lambda: types.SimpleNamespace(kernel=None))
        modules = {"IPython": ipython, "IPython.display": types.SimpleNamespace(display=display)}
        with unittest.mock.patch.dict(sys.modules, modules), Progress(2) as progress:
            for number in (1, 2):
                progress.show(json.loads(f'{{"round": {number}, "test_loss": null, "metrics": {{"<b>": 0.5}}}}'))
        display.assert_called_once()
        self.assertEqual(display.return_value.update.call_args.args[0]["text/html"],
                         '<progress value="2" max="2"></progress> <code>round 2/2  train_&lt;b&gt; 0.5</code>')


if __name__ == "__main__":
    unittest.main()
