"""A signal costs a run little training, and the resumed run ends with the model of an uninterrupted one."""

import os
import pathlib
import signal
import time
import unittest

from fleets import Runs, address_of, column_in, model_in

MPIRUN = ("mpirun", "--allow-run-as-root", "--oversubscribe", "--bind-to", "none", "-n", "2")
COMMON = ("--model.name mlp --data.digits.samples_per_client 20 --data.digits.test_samples 20 --cohort.fraction 1 "
          "--client.optimizer adamw --client.lr 0.001 --client.optimizer_state keep --run.threads 1")
# With AdamW's moments and a residual, a state has 10 MB.
LARGE = f"{COMMON} --model.mlp.hidden 780 --data.clients 4 --run.rounds 40"
SLOW = "--devices.emulated true --devices.speed 100"  # a round takes at least 0.2 s
TOPOLOGIES = {"parameter_server": "", "tree": "--topology.tree.fanout 2", "ring": "", "reduction_tree": "",
              "grouped_ring": "--topology.grouped_ring.groups 2", "all_to_all": "", "mpi_allreduce": "", "gossip": ""}


def lines_in(folder):
    return (folder / "metrics.jsonl").read_text().count("\n") if (folder / "metrics.jsonl").exists() else 0


def ranks_of(job):
    return [int(pid) for task in pathlib.Path(f"/proc/{job.process.pid}/task").iterdir()
            for pid in (task / "children").read_text().split()]


class Stopped(Runs):
    def model_of(self, keys, command="simulate", launcher=()):
        folder = self.new_path()
        self.finish(self.launch(f"{command} {keys} --run.out {folder}", launcher))
        return model_in(folder)


class Quick(Stopped):
    def test_sites_keep_their_residuals_at_a_stop_and_for_more_rounds(self):
        keys = "--model.name mlp --data.clients 2 --compression.up top_k --client.local_steps 1 --run.eval_every 999"
        keys += " --compression.top_k.density 0.01 --data.digits.test_samples 20 --data.digits.samples_per_client 20"
        address, folder = address_of(self.free_port()), self.new_path()

        def fleet(rounds):
            place = f"--server.listen {address} --run.out {folder} --run.resume"
            return [self.launch(f"server {keys} --run.rounds {rounds} {place}"),
                    *(self.launch(f"client --server.connect {address} --client.id {client}") for client in range(2))]

        stopped = fleet(100_000)
        self.wait_until(lambda: lines_in(folder) >= 50, stopped[0])
        stopped[0].process.terminate()
        self.assertIn("this site's state stays in", self.finish(*stopped))
        rounds = lines_in(folder)
        for more in 2, 4:
            self.assertNotIn("warning", self.finish(*fleet(rounds + more)))
        self.assertEqual(model_in(folder), self.model_of(f"{keys} --run.rounds {rounds + 4}"))

    def test_a_client_without_an_id_may_restart_at_once(self):
        address, folder = address_of(self.free_port()), self.new_path()
        server = self.start("server", f"--data.clients 2 --cohort.min_size 2 --run.rounds 100000 --run.out {folder} "
                                      f"--server.client_timeout_s 6 --server.listen {address}")
        clients = [self.launch(f"client --server.connect {address}") for _ in range(2)]
        self.wait_until(lambda: lines_in(folder) >= 1, server)
        clients[1].kill()
        restarted, before = self.launch(f"client --server.connect {address}"), lines_in(folder)
        self.wait_until(lambda: lines_in(folder) > before + 2, restarted)

    def test_a_signal_at_one_rank_ends_the_job(self):
        folder = self.new_path()
        job = self.start("train", f"--data.clients 2 --run.rounds 1000000 --run.out {folder}", MPIRUN)
        self.wait_until(lambda: lines_in(folder) >= 1, job)
        worker, = (pid for pid in ranks_of(job)
                   if b"COMM_WORLD_RANK=1\0" in pathlib.Path(f"/proc/{pid}/environ").read_bytes())
        os.kill(worker, signal.SIGTERM)
        self.assertIn("was stopped by a signal", self.finish(job, code=3))

    def test_a_large_best_model_goes_back_with_its_checkpoint(self):
        keys = ("--model.name mlp --model.mlp.hidden 5200 --data.clients 1 --data.digits.samples_per_client 20 "
                "--run.metric loss --data.digits.test_samples 20 --client.lr 0.01 --server.checkpoint_every 1")
        folder, first = self.new_path(), self.new_path()
        for out, rounds in (folder, 2), (first, 1):
            self.finish(self.launch(f"simulate {keys} --run.rounds {rounds} --run.out {out}"))
        best = "best_model.safetensors"
        self.assertTrue((folder / best).read_bytes() != (first / best).read_bytes())
        (folder / "checkpoint/round-000002.ckpt").unlink()
        keys = keys.replace("--client.lr 0.01", "--client.lr 30")
        self.finish(self.launch(f"simulate {keys} --run.rounds 3 --run.out {folder} --run.resume"))
        self.assertTrue((folder / best).read_bytes() == (first / best).read_bytes())


class EachTopology(Stopped):
    def stop(self, keys, folder, after_rounds, number):
        """Returns the seconds of training that the signal has cost."""
        job = self.launch(f"train {keys} {SLOW} --run.out {folder} --run.resume", MPIRUN)
        self.wait_until(lambda: lines_in(folder) >= after_rounds, job)
        ranks = ranks_of(job)
        for pid in ranks if number == signal.SIGKILL else [job.process.pid]:
            os.kill(pid, number)
        job.process.wait()
        while any(os.path.exists(f"/proc/{pid}/fd/0") for pid in ranks):
            time.sleep(0.05)
        walls = [0, *column_in(folder, "wall_s")]
        saved = sorted(int(file.stem.removeprefix("round-")) for file in folder.glob("checkpoint/round-??????.ckpt"))
        # The newest checkpoint may lack the files of its ranks.
        return walls[-1] - walls[[0, *saved][-2 if saved else 0]]

    def test_a_signal_costs_seconds_and_changes_nothing(self):
        for topology, more in TOPOLOGIES.items():
            for compressor in ("none",) if topology == "mpi_allreduce" else ("none", "eden", "top_k"):
                with self.subTest(topology=topology, compressor=compressor):
                    keys = f"{LARGE} --topology.name {topology} {more} --compression.up {compressor}"
                    if topology not in ("parameter_server", "tree"):
                        keys = keys.replace("--data.clients 4", "--data.clients 2")
                    folder = self.new_path()
                    lost = [self.stop(keys, folder, 14, signal.SIGTERM), self.stop(keys, folder, 28, signal.SIGKILL)]
                    print(f"{topology}, {compressor}: at most {max(lost):.1f} s lost", flush=True)
                    self.assertLess(max(lost), 30)
                    self.finish(self.launch(f"train {keys} {SLOW} --run.out {folder} --run.resume", MPIRUN))
                    whole = self.model_of(keys, "train", MPIRUN) if topology == "mpi_allreduce" else self.model_of(keys)
                    self.assertEqual(model_in(folder), whole)


if __name__ == "__main__":
    unittest.main()
