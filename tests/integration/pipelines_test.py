#!/usr/bin/env python3
"""A model in stages, as a user runs it.

    GOSSAMER=PROGRAM pipelines_test.py [unittest's arguments]
"""

import array
import json
import re
import signal
import struct
import unittest
import xml.dom.minidom

from fleets import LIMIT_S, Runs, address_of, model_in

FOUR_BLOCKS = ("--model.mlp.hidden 12,10,8 --data.digits.samples_per_client 23 --client.batch_size 10 "
               "--client.momentum 0.5 --client.optimizer_state keep --run.rounds 2 --data.clients 1")
ENDLESS = "--pipeline.cuts fc1 --run.rounds 1000000 --server.checkpoint_every 2"
TWO_PIPELINES = f"{FOUR_BLOCKS} --pipeline.cuts fc1 --data.clients 2 --server.optimizer momentum"
WAITS = r"(.*(waiting up to server.client_timeout_s|and trying again).*\n)*"


def summary_in(folder):
    return json.loads((folder / "summary.json").read_text())


def tensors_in(folder):
    data = (folder / "model.safetensors").read_bytes()
    begin = 8 + struct.unpack_from("<Q", data)[0]
    return {name: array.array("f", data[begin + spec["data_offsets"][0]:begin + spec["data_offsets"][1]])
            for name, spec in json.loads(data[8:begin]).items() if name != "__metadata__"}


def settled(keys):
    """The last value of each key, since the program refuses a key that is given twice."""
    words = keys.split()
    return " ".join(f"{key} {value}" for key, value in dict(zip(words[::2], words[1::2])).items())


class Stages(Runs):
    def start(self, command, keys, launcher=()):
        small = ("--model.name mlp --data.digits.samples_per_client 10 --data.digits.test_samples 20 "
                 "--server.client_timeout_s 200 --client.server_timeout_s 200")
        return self.launch(f"{command} -q {settled(f'{small} {keys}')}", launcher)

    def simulated(self, keys):
        folder = self.new_path()
        self.simulate(keys, folder)
        return folder

    def fleet(self, keys, folder, stages, shards=1, of_stages=""):
        """Returns the server, its further shards and the stages."""
        address, keys = address_of(self.free_port()), f"{keys} --server.shards {shards}"
        joins = f"--server.connect {address} --client.server_timeout_s 200"
        return (self.start("server", f"{keys} --server.listen {address} --run.out {folder}"),
                *(self.start("server", f"{keys} {joins} --server.id {shard} --server.listen {address_of('*')}")
                  for shard in range(1, shards)),
                *(self.launch(f"client -q {joins} --client.id {node} {of_stages}") for node in range(stages)))

    def assert_close(self, folder, expected):
        ours, theirs = tensors_in(folder), tensors_in(expected)
        self.assertEqual(list(ours), list(theirs))
        self.assertLess(max(abs(a - b) for name in ours for a, b in zip(ours[name], theirs[name], strict=True)), 1e-5)
        for measure in ("final_test_loss", "final_test_accuracy"):
            self.assertAlmostEqual(summary_in(folder)[measure], summary_in(expected)[measure], delta=1e-5)

    def assert_same_run(self, folder, expected):
        for field in ("model_sha256", "bytes_up", "bytes_down", "rounds"):
            self.assertEqual(summary_in(folder)[field], summary_in(expected)[field], field)


class Quick(Stages):
    def test_equals_one_process_and_resumes_from_place_to_place(self):
        keys = f"{FOUR_BLOCKS} --pipeline.cuts fc2 --run.rounds 3"
        staged = self.simulated(keys)
        self.assert_close(staged, self.simulated(f"{FOUR_BLOCKS} --run.rounds 3"))
        picture = xml.dom.minidom.parse(str(staged / "pipeline.svg")).toxml()
        for stage in json.loads((staged / "pipeline.json").read_text())["stages"]:
            self.assertIn(f">{round(100 * stage['idle_share'])}% idle<", picture)
        folder = self.new_path()
        self.train(2, f"{keys} --run.rounds 1", folder)
        its_own_cuts = f"{FOUR_BLOCKS} --pipeline.stages 2 --run.rounds 3 --run.resume true"
        self.finish(*self.fleet(its_own_cuts, folder, 2))
        self.assert_same_run(folder, staged)


class Slow(Stages):
    def test_two_to_four_stages_equal_one_process(self):
        whole, models = self.simulated(FOUR_BLOCKS), set()
        for stages in (2, 3, 4):
            gpipe, in_turns = (self.simulated(f"{FOUR_BLOCKS} --pipeline.stages {stages} --pipeline.schedule {name}")
                               for name in ("gpipe", "1f1b"))
            self.assert_close(gpipe, whole)
            models |= {model_in(gpipe), model_in(in_turns)}
        self.assertEqual(len(models), 1)

    def test_other_models_and_keys_equal_one_process(self):
        for keys in ("--model.name lenet --client.random_crop 2 --client.class_weights balanced",
                     "--model.name easgd_cnn --client.weight_decay 0.01 --client.decay_all false",
                     "--client.batch_size 0 --data.digits.samples_per_client 2300 --client.lr_schedule cosine",
                     "--data.clients 3 --cohort.fraction 1 --server.optimizer momentum",
                     "--data.clients 3 --topology.name ring --data.partition quantity_skew",
                     "--data.clients 2 --topology.name ring --algorithm.name sync_sgd",
                     "--algorithm.name downpour --client.lr 0.05"):
            with self.subTest(keys):
                keys = f"--data.clients 1 --run.rounds 2 {keys}"
                self.assert_close(self.simulated(f"{keys} --pipeline.stages 3"), self.simulated(keys))

    def test_stages_and_a_single_client_keep_momentum_by_default(self):
        keys = FOUR_BLOCKS.replace("--client.optimizer_state keep", "")
        kept = self.simulated(FOUR_BLOCKS)
        self.assert_close(self.simulated(f"{keys} --pipeline.stages 2"), kept)
        self.assert_close(self.simulated(keys), kept)

    def test_repeats_from_its_own_configuration(self):
        first, again = self.new_path(), self.new_path()
        self.train(7, f"{FOUR_BLOCKS} --pipeline.stages 2 --data.clients 3 --cohort.size 2", first)
        cuts = json.loads((first / "pipeline.json").read_text())["cuts"]
        self.assertRegex((first / "config.ini").read_text(), f"(?m)^cuts = {cuts}$")
        self.finish(self.launch(f"simulate {first}/config.ini --run.out {again}"))
        self.assert_same_run(again, first)

    def test_one_run_in_all_three_ways(self):
        for keys, server in (("--pipeline.schedule pipedream --topology.name ring", 0),
                             ("--pipeline.compression int8 --pipeline.gradient_compression qsgd "
                              "--compression.up top_k", 1)):
            with self.subTest(keys):
                keys = f"{FOUR_BLOCKS} --data.clients 2 --pipeline.stages 2 {keys}"
                expected, cluster, fleet = self.simulated(keys), self.new_path(), self.new_path()
                self.train(4 + server, keys, cluster)
                self.finish(*self.fleet(keys, fleet, 4))
                self.assert_same_run(cluster, expected)
                self.assert_same_run(fleet, expected)

    def test_shards_give_one_servers_model_in_all_three_ways(self):
        keys, secrets = f"{TWO_PIPELINES} --server.shards 3", self.new_path()
        expected, cluster, fleet = self.simulated(keys), self.new_path(), self.new_path()
        self.assertEqual(model_in(expected), self.uninterrupted(TWO_PIPELINES))
        self.train(7, keys, cluster)
        self.assert_same_run(cluster, expected)
        self.finish(self.launch(f"keygen {secrets} --clients 4"))
        secure = f"--security.clients {secrets}/clients --security.key_file {secrets}/secret"
        self.finish(*self.fleet(f"{keys} {secure}/server.key", fleet, 4, 3,
                                f"{secure} --security.server_key {secrets}/server.pub"))
        self.assert_same_run(fleet, expected)

    def test_a_lost_shard_or_stage_ends_all_and_the_run_resumes_with_other_shards(self):
        keys = f"{TWO_PIPELINES} {ENDLESS} --data.clients 1 --server.client_timeout_s 5"
        for place, name in (1, "shard 1"), (3, "stage 1"):
            folder = self.new_path()
            processes = list(self.fleet(keys, folder, 2, 2))
            self.wait_until(lambda: any((folder / "checkpoint").glob("*.ckpt")), processes[0])
            processes.pop(place).kill()
            for started in processes:
                self.assertRegex(self.finish(started, code=3), rf"\A{WAITS}gossamer: .*{name} is lost .*\n\Z")
            longer = f"{keys} --run.rounds {summary_in(folder)['rounds'] + 2} --topology.name parameter_server"
            self.simulate(f"{longer} --server.shards 3 --run.resume true", folder)
            self.assertEqual(model_in(folder), self.uninterrupted(longer))

    def test_a_fleet_begins_with_the_servers_initial_model(self):
        first = self.simulated(f"{FOUR_BLOCKS} --run.seed 7")
        keys, folder = f"{FOUR_BLOCKS} --model.initial {first}/model.safetensors", self.new_path()
        self.finish(*self.fleet(f"{keys} --pipeline.stages 2", folder, 2))
        self.assert_close(folder, self.simulated(keys))

    def test_a_stage_that_dies_ends_all_with_one_line(self):
        for way in (signal.SIGKILL, signal.SIGTERM):
            folder = self.new_path()
            keys = f"{ENDLESS} --server.client_timeout_s 5"
            server, first, last = self.fleet(keys, folder, 2)
            self.wait_until(lambda: any((folder / "checkpoint").glob("*.ckpt")), server)
            last.process.send_signal(way)
            for started in (server, first):
                self.assertRegex(self.finish(started, code=3), rf"\A{WAITS}gossamer: .*stage 1 is lost .*\n\Z")
            self.assertIn("stage 1 is lost", summary_in(folder)["stopped_by"])
            rounds = f"--run.rounds {summary_in(folder)['rounds'] + 2}"
            self.simulate(f"{keys} {rounds} --run.resume true", folder)
            self.assertEqual(model_in(folder), self.uninterrupted(f"{keys} {rounds}"))

    def test_stages_end_if_their_server_dies(self):
        folder = self.new_path()
        server, *stages = self.fleet(f"{ENDLESS} --server.client_timeout_s 5", folder, 2)
        self.wait_until(lambda: any((folder / "checkpoint").glob("*.ckpt")), server)
        server.kill()
        for started in stages:
            self.assertRegex(self.finish(started, code=3), rf"\A{WAITS}gossamer: the server is lost .*\n\Z")

    def test_a_rank_that_fails_ends_the_job_with_one_line(self):
        for ranks, keys, code, line in ((2, "--client.lr 1e30", 3, "training diverged"), (3, "", 2, "mpirun -n 2")):
            launcher = ("mpirun", "--allow-run-as-root", "--oversubscribe", "-n", str(ranks))
            job = self.start("train", f"{FOUR_BLOCKS} --pipeline.stages 2 {keys} --run.out {self.new_path()}", launcher)
            self.assertEqual(job.process.wait(LIMIT_S), code, job.said())
            ours = re.findall(r"^gossamer: (?!warning).*", job.said(), re.M)
            self.assertEqual(len(ours), 1, job.said())
            self.assertIn(line, ours[0])


if __name__ == "__main__":
    unittest.main()
