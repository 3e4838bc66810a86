"""Stores a release's samples of fleets and experiments, for released_fleets_test.py. FOLDER has table.csv.

    cd FOLDER && GOSSAMER=PROGRAM python3 PATH/stored_fleets.py [-k sites|shards|sums|second|experiment]
"""
import pathlib
import shutil
import unittest

from fleets import Runs, address_of

CLIENTS, ROUNDS = 3, 12
TABLE = ("--data.dataset csv --data.path table.csv --data.missing mean --data.standardize true --model.name logistic "
         f"--data.clients {CLIENTS} --cohort.fraction 1 --run.threads 1 "
         "--server.checkpoint_every 4 --client.local_epochs 200 --client.lr 0.001")
EXPERIMENT = """[experiment]
title = Stored runs
seeds = 1
[data]
dataset = csv
path = table.csv
missing = mean
clients = 3
[model]
name = logistic
[run]
rounds = 2
[sweep.main]
each.client.lr = 0.001
"""


def rounds_in(run):
    path = pathlib.Path(run, "metrics.jsonl")
    return path.read_text().splitlines() if path.exists() else []


class Fleets(Runs):
    def fleet(self, name, settings, server=""):
        """Starts the processes of a sample, and returns those that end with the run, the first server first."""
        address = address_of(self.free_port())
        keys = pathlib.Path(name, "keys")
        if keys.exists():
            server += f" --security.key_file {keys}/secret/server.key --security.clients {keys}/clients"
        if name == "second":
            second_address, key = address_of(self.free_port()), pathlib.Path("second/server/second.pub")
            second = self.launch(f"second-server --folder {key.parent} --server.listen {second_address}")
            self.wait_until(key.exists, second)
            settings += f" --security.second_server_key {key}"
            server += f" --server.second {second_address}"
        started = [self.launch(f"server {settings} {server} --server.listen {address} --run.out {name}/run")]
        settings += f" --server.connect {address}"
        for shard in (1, 2) if name == "shards" else ():
            started.append(self.launch(f"server {settings} --server.id {shard} --server.listen tcp://127.0.0.1:*"))
        for client in range(CLIENTS):
            own = f"--client.id {client} --client.state_dir {name}/states"
            if keys.exists():
                own += f" --security.key_file {keys}/secret/{client}.key --security.server_key {keys}/server.pub"
            started.append(self.launch(f"client {settings} {own}"))
        return started


class Store(Fleets):
    @classmethod
    def setUpClass(cls):
        pathlib.Path("table.csv").stat()  # tearDown() must not clean another folder

    def tearDown(self):
        for name in ".lock", ".gitignore", "curve.svg", "stored.last":  # the last has an absolute path
            for path in pathlib.Path().glob(f"*/**/{name}"):
                path.unlink()

    def store_killed(self, name, settings):
        """Kills all between two checkpoints, and keeps the last round of an uninterrupted run."""
        settings += f" {TABLE} --run.rounds {ROUNDS}"
        started = self.fleet(name, settings)
        self.wait_until(lambda: len(rounds_in(f"{name}/run")) >= 6, started[0])
        for one in started:
            one.process.kill()
        self.assertLess(len(rounds_in(f"{name}/run")), 8, "the kill came too late")
        self.finish(self.launch(f"simulate {settings} --run.out {self.top}/whole"))
        pathlib.Path(name, "last_round.json").write_text(rounds_in(self.top / "whole")[-1] + "\n")

    def test_sites(self):
        self.finish(self.launch(f"keygen sites/keys --clients {CLIENTS}"))
        self.store_killed("sites", "--algorithm.name scaffold")

    def test_shards(self):
        self.store_killed("shards", "--server.shards 3 --server.replicas 1")

    def test_sums(self):
        self.finish(*self.fleet("sums", f"{TABLE} --run.rounds 4 --privacy.secure_aggregation bonawitz"))

    def test_second(self):
        self.finish(*self.fleet("second", f"{TABLE} --run.rounds 4 --privacy.secure_aggregation two_servers"))

    def test_experiment(self):
        pathlib.Path("stored.experiment").write_text(EXPERIMENT)
        self.finish(self.launch(f"experiment run stored.experiment --runs experiment --out {self.top}/report"))
        shutil.rmtree("experiment/logs")


if __name__ == "__main__":
    unittest.main()
