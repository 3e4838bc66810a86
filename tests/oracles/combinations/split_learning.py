#!/usr/bin/python3
"""Split learning equals FedAvg, survives its devices, and predicts across the cut as the whole model does.

    split_learning.py PROGRAM [TEST...]
"""
import itertools
import json
import os
import re
import signal
import socket
import struct
import sys
import tempfile
import unittest
from array import array
from pathlib import Path

from drawing import as_words
from processes import LIMIT_S, Process, load, settle_environment, wait_until
from ways import PATIENT, Fleet, Plan, error_of

RUN = {"model.name": "lenet", "data.clients": 3, "cohort.fraction": 1, "run.rounds": 2, "run.threads": 2,
       "data.digits.samples_per_client": 23, "data.digits.test_samples": 20}
MLP = {**RUN, "model.name": "mlp", "model.mlp.hidden": "12,8", "split.cut": "fc1"}
AUTO = {**RUN, "split.cut": "auto", "run.rounds": 1, "data.clients": 2, "client.batch_size": 8,
        "energy.modelled": "true", "energy.cycles_per_sample": 1e8}
FAST, SLOW = ({"network.up_mbps": mbps, "network.down_mbps": 2 * mbps, "network.latency_ms": 1} for mbps in (1000, 0.1))
CUTS = ("conv1", "conv2", "fc1", "fc2")


def cut_of(out):
    return re.search(r"^cut = (\S+)", Path(out, "config.ini").read_text(), re.M)[1]


def floats_of(out):
    content = Path(out, "model.safetensors").read_bytes()
    return array("f", content[8 + struct.unpack_from("<Q", content)[0]:])


def summary_of(out):
    return json.loads(Path(out, "summary.json").read_text())


class SplitLearning(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory(prefix="gossamer-split-")
        self.addCleanup(folder.cleanup)
        self.addCleanup(os.chdir, os.getcwd())
        os.chdir(folder.name)
        os.environ["GOSSAMER_STATE"] = os.path.abspath("states")

    def call(self, command, keys, code=0):
        """Returns the output, or the line of the error."""
        with open("output", "w") as output:
            process = Process(BECOME, [*command.split(), *as_words(keys)], "log", output.fileno())
        self.addCleanup(process.kill)
        self.assertEqual(process.poll(LIMIT_S), code, process.errors())
        return error_of(process) if code else Path("output").read_text()

    def simulate(self, out, keys):
        self.call("simulate", {**keys, "run.out": out})
        return out

    def distance(self, first, second):
        return max(abs(a - b) for a, b in zip(floats_of(first), floats_of(second), strict=True))

    def test_splitfed_equals_fedavg(self):
        rich = {"client.momentum": 0.9, "client.weight_decay": 0.01, "client.decay_all": "false", "client.lr": 0.02,
                "client.lr_schedule": "cosine", "client.random_crop": 2, "cohort.fraction": 0.67,
                "client.class_weights": "1,2,3,4,5,4,3,2,1,0.5", "server.optimizer": "momentum"}
        for name, keys in (("plain", RUN), ("rich", {**RUN, **rich})):
            whole = self.simulate(name, keys)
            for cut, labels in (("conv1", "edge"), ("fc2", "edge"), ("conv2", "device"), ("conv1,fc1", "device")):
                with self.subTest(name, cut=cut, labels=labels):
                    out = self.simulate(name + cut, {**keys, "split.cut": cut, "split.labels": labels})
                    self.assertLess(self.distance(whole, out), 1e-5)
        frozen = self.simulate("frozen", {**RUN, "split.cut": "conv1", "split.frozen": "true"})
        self.assertGreater(self.distance("plain", frozen), 1e-4)

    def test_bytes_and_virtual_time_are_those_of_the_frames(self):
        keys = {**MLP, "run.rounds": 1, "devices.speed": 1e200, "network.latency_ms": 50, "network.up_mbps": 8,
                "network.down_mbps": 8}
        summary = summary_of(self.simulate("run", keys))
        down = 96 + 4 * 785 * 12 + 3 * 96 + 23 * 4 * 12  # the lower layer, and three batches
        up = down + 23 * 4
        self.assertEqual((summary["bytes_up"], summary["bytes_down"]), (3 * up, 3 * down))
        self.assertAlmostEqual(summary["time_s"], 8 * 0.05 + (up + down) / 1e6, 6)

    def test_a_device_pays_for_its_layers_and_for_all_frames(self):
        keys = {**MLP, "run.rounds": 1, "data.clients": 1, "network.latency_ms": 0, "network.up_mbps": 8,
                "network.down_mbps": 8, "energy.modelled": "true", "energy.tail_s": 0}
        lower, whole = 784 * 12, 784 * 12 + 12 * 8 + 8 * 10
        for name, more, work in (("plain", {}, lower), ("frozen", {"split.frozen": "true"}, lower / 3),
                                 ("both", {"split.exit_weight": 1, "split.labels": "device"}, lower + 120 + 80)):
            summary = summary_of(self.simulate(name, {**keys, **more}))
            up, down, samples = summary["bytes_up"] / 1e6, summary["bytes_down"] / 1e6, 23 * work / whole
            self.assertAlmostEqual(summary["time_s"], up + down + samples / 1000, 6)
            radio = up * (8 * 0.28317 + 0.13286) + down * (8 * 0.13701 + 0.13286)
            self.assertAlmostEqual(summary["energy_j"], radio + samples * 4.8e-4, 6)

    def best_cuts(self, keys, cuts=CUTS):
        """Compares the choice with a run of each cut. Returns the cuts for latency and for energy."""
        keys = {**AUTO, **keys, "run.overwrite": "true"}
        tried = {cut: summary_of(self.simulate("run", {**keys, "split.cut": cut})) for cut in cuts}
        chosen = []
        for objective, cost in ("latency", "time_s"), ("energy", "energy_j"):
            cut = cut_of(self.simulate("run", {**keys, "split.objective": objective}))
            self.assertEqual(cut, min(cuts, key=lambda one: tried[one][cost]), objective)
            self.assertEqual(summary_of("run")["model_sha256"], tried[cut]["model_sha256"])
            forecast = re.search(rf"split.cut = {cut}: about (\S+)", Path("log").read_text())[1]
            self.assertAlmostEqual(float(forecast) / tried[cut][cost], 1, delta=0.002)
            chosen.append(cut)
        return chosen

    def test_the_chosen_cut_is_the_best_of_all(self):
        self.assertEqual(self.best_cuts(FAST), ["conv1", "conv1"])
        self.assertEqual(self.best_cuts(SLOW), ["conv2", "conv2"])
        self.assertEqual(self.best_cuts({**FAST, "energy.cycles_per_sample": 1e6}), ["conv1", "conv2"])

    def test_the_choice_counts_compression_exits_and_both_cuts_of_a_u(self):
        sparse = {"split.compression": "top_k", "split.gradient_compression": "qsgd", "split.density": 0.01}
        self.assertEqual(self.best_cuts({**SLOW, **sparse}), ["conv1", "conv1"])
        self.best_cuts({**SLOW, "split.labels": "device", "split.exit_weight": 1, "devices.distribution": "pareto"},
                       [",".join(pair) for pair in itertools.combinations(CUTS, 2)])

    def test_a_run_keeps_its_chosen_cut(self):
        self.simulate("run", {**AUTO, **FAST})
        self.assertNotIn("without a cut", Path("log").read_text())
        self.simulate("run", {**AUTO, **SLOW, "run.rounds": 2, "run.resume": "true"})
        self.assertEqual((cut_of("run"), summary_of("run")["rounds"]), ("conv1", 2))
        self.assertIn("config.ini", self.call("edge", {"model": "run/model.safetensors", "split.cut": "auto",
                                                       "server.listen": "tcp://127.0.0.1:*"}, 2))

    def test_a_useless_choice_is_named(self):
        self.call("simulate --dry-run -v", {**AUTO, **FAST, "network.latency_ms": 50})
        self.assertIn("without a cut is cheaper", Path("log").read_text())
        self.assertIn("cannot be cut", self.call("simulate", {**AUTO, "model.name": "logistic"}, 2))
        self.assertIn("split.cut = auto", self.call("simulate", {**MLP, "split.objective": "energy"}, 2))

    def test_a_wrong_cut_is_one_line(self):
        self.assertIn("conv1, conv2, fc1, fc2", self.call("simulate", {**RUN, "split.cut": "conv9"}, 2))

    def test_a_fleet_goes_on_without_a_stopped_device(self):
        keys = {**MLP, "run.rounds": 4}
        with Fleet(BECOME, Plan.parse(self.call("simulate --dry-run -v", keys)), "fleet") as fleet:
            fleet.start(as_words(keys))
            self.assertTrue(fleet.reach(2))
            fleet.others[1].signal(signal.SIGTERM)
            wait_until(lambda: fleet.others[1].poll() is not None, "the device's end", list)
            end = fleet.finish()
        self.assertEqual((end.code, end.summary["rounds"]), (0, 4))
        self.assertEqual([fault["client"] for fault in end.summary["faults"]], ["client 1"])

    def start_edge(self, keys):
        edge = Process(BECOME, ["edge", "--server.listen", "tcp://127.0.0.1:*", *PATIENT, *as_words(keys)], "edge.log")
        self.addCleanup(edge.kill)
        wait_until(lambda: "for devices" in edge.errors() or edge.poll() is not None, "the edge", list)
        address = re.search(r"listening on (\S+)", edge.errors())[1]
        return edge, {**keys, "edge": address, "server.client_timeout_s": 400, "client.server_timeout_s": 400}

    def test_prediction_across_the_cut(self):
        self.simulate("run", {**MLP, "split.exit_weight": 1, "run.rounds": 8, "data.digits.samples_per_client": 100,
                              "data.digits.test_samples": 200})
        model = {"model": "run/model.safetensors"}
        edge, device = self.start_edge(model)
        whole = self.call("evaluate run/config.ini", model)
        self.assertEqual(self.call("evaluate run/config.ini", device).split()[:2], whole.split()[:2])
        self.assertIn("0 of 200 examples took the exit", Path("log").read_text())

        def report(more):
            lines = [line.split() for line in self.call("exits run/config.ini", more).splitlines()]
            return {words[0]: words[1:] for words in lines if words}

        chosen = report({**model, "most_loss": 100})
        self.assertEqual((chosen["held_out_examples"], chosen["reported_examples"]), (["100"], ["100"]))
        self.assertGreater(float(chosen["device"][0]), 0.3)  # so the exit has learnt
        given = report({**device, "threshold": 1.7})
        accuracy, exits, sent = map(float, given["threshold"][:3])
        self.assertTrue(0 < exits < 1, exits)
        self.assertEqual(given["edge"][0], whole.split()[1])
        self.assertAlmostEqual(sent, (1 - exits) * (2 * 96 + 4 * (12 + 10)), delta=0.1)
        self.assertEqual(float(self.call("evaluate run/config.ini", device).split()[1]), accuracy)
        self.assertIn(f"{round(200 * exits)} of 200 examples took the exit", Path("log").read_text())

        self.assertIn("another model", self.call("evaluate", {**device, "split.compression": "int8"}, 3))
        edge.signal(signal.SIGTERM)
        self.assertEqual(edge.poll(LIMIT_S), 0)
        with socket.socket() as silent:  # another test may have taken the edge's port by now
            silent.bind(("127.0.0.1", 0))
            device.update({"edge": f"tcp://127.0.0.1:{silent.getsockname()[1]}", "client.server_timeout_s": 0.01})
            self.assertIn("no answer from the edge", self.call("evaluate", device, 3))
        self.simulate("other", MLP)
        Path("run/model.exit.safetensors").rename("other/model.exit.safetensors")
        self.assertIn("with another model", self.call("exits", {"model": "other/model.safetensors"}, 4))


if __name__ == "__main__":
    settle_environment(Path(sys.argv[1]).resolve())
    BECOME = load(Path(sys.argv.pop(1)).resolve())
    unittest.main()
