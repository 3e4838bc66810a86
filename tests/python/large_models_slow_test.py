"""Large models with the other features, and their memory over a whole run."""

import concurrent.futures
import os
import pathlib
import shutil
import subprocess
import sys
import unittest

import gossamer
from federations import LIMIT_S
from large_models_test import LargeModels, large_model, train

NOISE = {"privacy.mechanism": "gaussian", "privacy.clip_norm": 1, "privacy.noise_multiplier": 0.01,
         "privacy.insecure_seed": 5}
GROWING = [{}, {"compression.up": "fp16"}, {"server.aggregator": "median"}, {"server.aggregator": "centered_clipping"},
           {"server.aggregator": "median", "compression.up": "top_k", "server.neighbour_mixing": 1},
           {**NOISE, "privacy.placement": "central"}, {"privacy.secure_aggregation": "bonawitz"}]
OTHERS = [{"compression.up": "top_k", "compression.down": "int8"}, {"server.optimizer": "adam"},
          {**NOISE, "privacy.placement": "client"}, {"server.aggregator": "geometric_median"}]


class WithOtherFeatures(LargeModels):
    def test_a_fleet_equals_its_simulation(self):
        for kind in ("float32", "float16"):
            for config in GROWING + OTHERS:
                with self.subTest(kind=kind, config=config):
                    self.check_against_simulation(kind, config)

    def test_trees_shards_and_copies_equal_their_simulation(self):
        tree = {"topology.name": "tree", "topology.tree.fanout": "2"}
        for kind in ("float32", "float16"):
            for config, numbers in ((tree, (0, 1)), ({"server.shards": 2}, (1,)),
                                    ({"server.shards": 3, "server.replicas": 1}, (1, 2))):
                root = self.serve(large_model(kind), [config, {"run.overwrite": True}], 4)
                addresses = [concurrent.futures.Future() for _ in numbers]
                for number, address in zip(numbers, addresses):
                    keys = [self.server_keys(4), config, {"server.id": number, "server.connect": self.address}]
                    self.in_thread(gossamer.serve, large_model(kind), "tcp://127.0.0.1:*", config=keys, progress=False,
                                   listening=address.set_result)
                sites = []
                for client in range(4):
                    if config is tree:
                        self.address = addresses[client // 2].result(LIMIT_S)
                    sites.append(self.site(train, config={"client.id": client}))
                expected = self.simulate(large_model(kind), [config, {"server.replicas": 0}], 4)
                self.check_run(root.result(LIMIT_S), sites, expected)

    def test_the_outlier_guard_keeps_its_verdict(self):
        def one_explodes(work):
            if (work.client, work.round) != (1, 2):
                return train(work)
            model = work.arrays()
            model["w"][-1] = 60_000
            work.submit(model)
        for kind in ("float32", "float16"):
            run = self.check_against_simulation(kind, {"server.outliers": "refuse"}, one_explodes, 5)
            self.assertEqual([record["clients"] for record in run.records[-2:]], [5, 4])

    def test_the_servers_memory_does_not_grow_with_the_cohort(self):
        for config in GROWING:
            with self.subTest(config=config):
                self.check_memory(config, (8, 16))  # with fewer, timing decides whether any update has to wait

    def test_copies_from_the_start_over_a_resumption_to_the_final_model(self):
        for kind, at_a_site in (("float32", 1.2), ("bfloat16", 0.7)):
            with self.subTest(kind=kind):
                self.folder = self.top / f"run-{kind}"
                server, *sites = self.fleet(kind, 120_000_000)
                self.assertLessEqual(server, 2.3)
                self.assertLessEqual(max(sites), at_a_site)

    def test_copies_in_the_benchmark(self):
        bounds = {"median-int8": (3.2, 1.5), "median-mixing": (2.2, 1.2), "adam": (4.2, 1.2),
                  "central-noise": (4.2, 1.2), "secure-sum": (6.2, 4.2)}
        script = pathlib.Path(__file__).parents[2] / "experiments/bench/large_models.py"
        table = subprocess.run([sys.executable, script, *bounds], env={**os.environ, "PARAMETERS": "20000000"},
                               stdout=subprocess.PIPE, text=True, timeout=900, check=True).stdout
        for (name, (server, site)), row in zip(bounds.items(), table.splitlines()[2:], strict=True):
            with self.subTest(name):
                self.assertLessEqual(float(row.split("|")[2]), server)
                self.assertLessEqual(float(row.split("|")[4]), site)


@unittest.skipUnless(os.environ.get("GOSSAMER"), "GOSSAMER does not name the program")
class Program(LargeModels):
    MODEL_KB = 39_000
    PEAK = (sys.executable, "-c", "import resource, subprocess, sys; subprocess.run(sys.argv[1:], check=True); "
            "print('peak', resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss)")

    def command(self, verb, clients, *more):
        return [os.environ["GOSSAMER"], verb, "-q", "--model.name", "mlp", "--model.mlp.hidden", "3500,2000",
                "--data.clients", clients, "--cohort.fraction", 1, "--run.rounds", 2, "--client.local_steps", 1,
                "--client.lr", 0.01, "--server.evaluate", "never", "--server.client_timeout_s", 200, *more]

    def check(self, start_server):
        peaks = []
        for clients in (6, 16):
            real, simulated = self.top / f"real-{clients}", self.top / f"simulated-{clients}"
            peaks.append(int(self.end_of(start_server(clients, real))[0].split("peak")[1].split()[0]))
            self.end_of(self.start(*self.command("simulate", clients, "--run.out", simulated)))
            self.assertEqual(*(gossamer.Run(folder).summary["model_sha256"] for folder in (real, simulated)))
        self.assertLess(peaks[1], peaks[0] + 2.5 * self.MODEL_KB)  # MPI receives one or two at a time

    def test_a_server_has_the_simulated_model_and_does_not_grow(self):
        def start_server(clients, folder):
            address = self.reserved_address()
            self.start(*self.command("clients", clients, "--ids", f"0-{clients - 1}", "--server.connect", address))
            return self.start(*self.PEAK, *self.command("server", clients, "--server.listen", address, "--run.out",
                                                        folder))
        self.check(start_server)

    @unittest.skipUnless(shutil.which("mpirun"), "mpirun is missing")
    def test_rank_0_has_the_simulated_model_and_does_not_grow(self):
        def start_server(clients, folder):
            rank = self.command("train", clients, "--run.out", folder, "--train.coordinator_trains", "false")
            return self.start("mpirun", "--allow-run-as-root", "--oversubscribe", "-n", 1, *self.PEAK, *rank, ":", "-n",
                              3, *rank)
        self.check(start_server)


if __name__ == "__main__":
    unittest.main()
