"""One file of gossamer init in every pair of topology and sync mode: simulated, under mpirun and in a fleet."""
import itertools
import os
import pathlib
import re
import unittest
from unittest import mock

import numpy as np
from cluster_test import mpirun, rounds_in
from fleets import address_of, model_in, setting_in, summary_in
from init_test import Init, write_table
from PIL import Image

HERE = pathlib.Path(__file__).resolve().parent
HEART = pathlib.Path(os.environ.get("GOSSAMER_DATA", HERE.parents[2] / "shared/data")) / "heart"
PAIRS = [f"--topology.name {topology} --sync.{mode}" for topology in ("parameter_server", "ring", "gossip")
         for mode in ("mode bsp", "backup_workers 1", "mode ssp", "mode async")
         if (topology, mode) != ("ring", "mode async")]


class OwnData(Init):
    def table(self, name="table.csv", rows=400):
        write_table(name, [["label", "c", "b", "a"], *self.measurements(rows, ["no", "yes"]), ["no", 500, "", 3]])
        return name

    def sites(self):
        for site in range(4):
            self.table(f"sites/{site}.csv", 60 + 30 * site)
        return "sites"

    def run_of(self, flags="", ranks=0, folder=None, code=0):
        folder = folder or self.new_path()
        self.said = self.finish(self.launch(f"{'train' if ranks else 'simulate'} it.ini {flags} --run.out {folder}",
                                            mpirun(ranks) if ranks else ()), code=code)
        return folder

    def start_fleet(self, flags, of_client=""):
        """Returns the folder, the server and a function that starts a client."""
        folder, address = self.new_path(), address_of(self.free_port())
        return (folder, self.launch(f"server it.ini {flags} --server.listen {address} --run.out {folder}"),
                lambda k: self.launch(f"client it.ini {flags} --server.connect {address} --client.id {k} "
                                      + of_client.format(k)))

    def fleet(self, flags, of_client=""):
        folder, server, client = self.start_fleet(flags, of_client)
        self.finish(server, *map(client, range(4)))
        self.said = server.said()
        return folder

    def check_grid(self, metric, least, ways=(0, 4)):
        runs = {}
        for pair, ranks in itertools.product(PAIRS, ways):
            with self.subTest(pair, ranks=ranks):
                runs[pair, ranks] = self.run_of(pair, ranks)
                self.assertGreater(summary_in(runs[pair, ranks])[f"final_test_{metric}"], least)
        self.assertEqual(len({setting_in(run, "data.shared_scale") for run in runs.values()}), 1)
        self.assertEqual(len({summary_in(run)["final_test_examples"] for run in runs.values()}), 1)
        self.assertEqual(model_in(self.run_of(ranks=2)), model_in(runs[PAIRS[0], 0]))


class Quick(OwnData):
    def test_all_pairs_have_the_scale_and_the_test_rows_of_the_sites(self):
        self.init(self.sites(), "--run.rounds", "12")
        self.check_grid("accuracy", 0.9, ways=[0])

    def test_a_ring_takes_the_number_of_ranks_unless_the_data_has_sites(self):
        self.init(self.table(), "--run.rounds", "4")
        ring = self.run_of("--topology.name ring", ranks=2)
        self.assertEqual(self.said.count("computes the normalization statistics and evaluates"), 1)
        self.assertEqual(model_in(ring), model_in(self.run_of("--topology.name ring --data.clients 2")))
        self.init(self.sites())
        self.run_of("--topology.name ring", ranks=2, code=2)
        self.assertIn("mpirun -n 4", self.said)

    def test_such_runs_resume_and_predict(self):
        self.init(self.table(), "--client.lr_schedule", "constant")
        for pair in "--topology.name ring", "--sync.backup_workers 1", "--server.shards 2":
            with self.subTest(pair):
                folder = self.run_of(f"{pair} --run.rounds 2")
                self.run_of(f"{pair} --run.rounds 4 --run.resume", folder=folder)
                self.gossamer("simulate", folder / "config.ini", "--run.rounds", "6", "--run.resume")
                self.assertEqual(model_in(folder), model_in(self.run_of(f"{pair} --run.rounds 6")))
                write_table("new.csv", [["c", "b", "a"], [490, 70, 3], [570, "", 3]])
                for model in "model.safetensors", "model.pt":
                    said = self.gossamer("predict", folder / "config.ini", "--model", folder / model, "--input",
                                         "new.csv", "-q")
                    self.assertRegex(said, r"\bno,.*\n.*\byes,")

    def test_a_private_run_measures_nothing(self):
        self.init(self.table())
        private = ("--privacy.mechanism gaussian --privacy.placement client --privacy.clip_norm 1 "
                   "--privacy.noise_multiplier 1 --server.evaluate never --data.derived=")
        self.run_of(f"{private} --topology.name ring", code=2)
        self.assertRegex(self.said, "data.standardize = shared: .* without noise")
        self.assertRegex(self.gossamer("client", "it.ini", "--dry-run", "--data.pooled=true", "--data.standardize=true",
                                       *private.split(), code=2), "data.standardize = true: .* without noise")

    def test_ranks_with_files_of_their_own_are_refused(self):
        self.init(self.sites() + "/0.csv")
        script = 'exec "$@" --data.path sites/$OMPI_COMM_WORLD_RANK.csv'
        self.assertIn("other data than rank 0",
                      self.finish(self.launch("train it.ini", (*mpirun(2), "sh", "-c", script, "sh")), code=2))

    def test_pooled_clients_divide_the_data_as_the_simulation_does(self):
        for data, flags in itertools.product((self.table(), self.sites()), ("", "--topology.name ring")):
            with self.subTest(data, flags=flags):
                self.init(data, "--run.rounds", "3")
                self.assertEqual(model_in(self.run_of(flags)), model_in(self.fleet(f"--data.pooled=true {flags}")))
                self.assertNotIn("same metrics", self.said)
        self.fleet("")
        self.assertRegex(self.said, "warning: .*same metrics.* data.pooled = true")

    def test_real_sites_get_a_remedy_that_works(self):
        self.init(self.sites(), "--run.rounds", "3")
        for pair in "--sync.mode async", "--topology.name gossip":
            self.assertIn("or data.standardize = true", self.gossamer("server", "it.ini", *pair.split(), code=2))
            self.assertEqual(rounds_in(self.fleet(f"{pair} --data.standardize=true", "--data.path sites/{}.csv")), 3)

    def test_a_killed_client_finds_its_state_by_the_environment(self):
        self.init(self.table(), "--run.rounds", "40", "--compression.up", "one_bit", "--compression.min_size", "1")
        self.enterContext(mock.patch.dict(os.environ, GOSSAMER_STATE=str(self.top / "state")))
        folder, server, client = self.start_fleet("--data.pooled=true", "--network.emulated_latency_ms 20")
        first, *others = map(client, range(4))
        self.wait_until(lambda: rounds_in(folder) >= 2, server)
        first.kill()
        self.finish(server, client(0), *others)
        self.assertEqual(model_in(folder), model_in(self.run_of()))
        self.assertEqual(len(os.listdir("state")), 4)

    def test_the_flags_of_a_container_suit_each_kind_of_run(self):
        for kind in "--split.cut=fc1", "--pipeline.stages=2", "--topology.name=ring":
            self.gossamer("client", "--dry-run", "--model.name=mlp", "--data.clients=2", kind, "--data.pooled=true",
                          "--client.listen=tcp://127.0.0.2:*", "--security.clients=.")

    def test_the_inputs_of_a_configuration_are_listed(self):
        self.init(self.table("my rows.csv"), "--run.out", "results")
        self.assertEqual(self.gossamer("list", "--inputs", "it.ini"), "data.path=my rows.csv\n")

    def test_the_model_of_another_seed_is_evaluated_with_a_warning(self):
        self.init(self.table(), "--run.rounds", "2")
        folder = self.run_of("--run.seed 2")
        model = "--model", folder / "model.safetensors"
        self.assertIn("tested on its training examples", self.gossamer("evaluate", "it.ini", *model))
        self.assertNotIn("warning", self.gossamer("evaluate", folder / "config.ini", *model))

    def test_seeds_become_one_band_per_name(self):
        self.init(self.table(), "--run.rounds", "2", "--run.seeds", "2")
        for name in "a1", "b1":
            self.gossamer("simulate", "it.ini", "--run.name", name)
        self.gossamer("plot", *sorted(self.top.glob("runs/*")), "--out", "plot.svg")
        self.assertEqual(set(re.findall(r"\b[ab]1[-,][\w ]+", (self.top / "plot.svg").read_text())),
                         {"a1, 2 seeds", "b1, 2 seeds"})


class Slow(OwnData):
    def stripes(self):
        """Pictures of 28 x 28 pixels, and their ten classes."""
        labels = np.arange(1000) % 10
        pictures = np.random.default_rng(1).integers(0, 40, (len(labels), 28, 28), "u1")
        for picture, label in zip(pictures, labels):
            picture[2 * label + 4:][:2] += 200
        return pictures, labels

    def test_a_table(self):
        self.init(self.table())
        self.check_grid("accuracy", 0.95)

    @unittest.skipUnless(HEART.exists(), "needs the data set heart")
    def test_the_four_hospitals(self):
        self.init(HEART, "--data.merge_classes", "healthy=0,disease=1+2+3+4")
        self.check_grid("auc", 0.8)

    def test_pictures(self):
        for i, (picture, label) in enumerate(zip(*self.stripes())):
            os.makedirs(f"pictures/{label}", exist_ok=True)
            Image.fromarray(picture).save(f"pictures/{label}/{i}.png")
        self.init("pictures")
        self.check_grid("accuracy", 0.9)

    def test_arrays_with_an_exported_module(self):
        pictures, labels = self.stripes()
        np.savez("arrays.npz", x=pictures[:, None].astype("f4"), y=labels)
        self.init("arrays.npz", "--model.file", HERE / "exported/2.16/digits.pt2")
        self.check_grid("accuracy", 0.5)


if __name__ == "__main__":
    unittest.main()
