"""Jobs under mpirun: the ready configurations, launchers, and stragglers."""
import contextlib
import json
import os
import pathlib
import re
import signal
import unittest

import numpy as np
from fleets import Runs

CLUSTER = pathlib.Path(__file__).resolve().parents[2] / "experiments" / "cluster"
CONFIGURATIONS = ("parameter_server", "ring", "gossip")
BACKUP = "--data.clients 3 --cohort.size 2 --sync.backup_workers 1"


def mpirun(ranks):
    return ("mpirun", "--allow-run-as-root", "--oversubscribe", "--bind-to", "none", "-n", str(ranks))


def accuracy_in(folder):
    return json.loads((folder / "summary.json").read_text())["final_test_accuracy"]


def rounds_in(folder):
    metrics = folder / "metrics.jsonl"
    return metrics.read_text().count("\n") if metrics.exists() else 0


def end_rank(pid):
    with contextlib.suppress(ProcessLookupError):
        os.kill(pid, signal.SIGKILL)


class Jobs(Runs):
    def run_ready(self, name, ranks, flags=""):
        folder = self.new_path()
        said = self.finish(self.launch(f"train {CLUSTER / name}.ini --run.out {folder} {flags}", mpirun(ranks)))
        self.assertNotIn("\x1b", said)
        self.assertRegex(said, "(?m)^round 2/")
        return folder, said

    def pause(self, rank, flags):
        """Starts three ranks, and stops one of them after two rounds."""
        folder = self.new_path()
        script = f'echo $$ >{folder}.$OMPI_COMM_WORLD_RANK; unset GOSSAMER_RANK_SOCKET; exec "$@"'
        job = self.launch("train --model.name mlp --data.digits.samples_per_client 10 --data.digits.test_samples 20 "
                          f"--model.mlp.hidden 8 --run.rounds 1000000 --run.out {folder} {flags}",
                          (*mpirun(3), "sh", "-c", script, "sh"))
        self.wait_until(lambda: rounds_in(folder) >= 2, job)
        pids = [int(pathlib.Path(f"{folder}.{each}").read_text()) for each in range(3)]
        for pid in pids:
            self.addCleanup(end_rank, pid)
        os.kill(pids[rank], signal.SIGSTOP)
        return job, folder, pids

    def check_goes_on(self, flags, rounds):
        job, folder, pids = self.pause(2, flags)
        goal = rounds_in(folder) + rounds
        self.wait_until(lambda: rounds_in(folder) >= goal, job)
        os.kill(pids[2], signal.SIGCONT)
        os.kill(pids[0], signal.SIGTERM)
        self.finish(job)

    def check_all_count(self, command, flags, launcher=()):
        """Each of six equal clients is the only one with its class."""
        labels = np.arange(60) % 6
        rows = 4 * np.eye(6, dtype="f4")[labels]
        np.savez(self.top / "six.npz", x_train=rows, y_train=labels, client_train=labels, x_test=rows, y_test=labels)
        folder = self.new_path()
        self.finish(self.launch(f"{command} --data.path {self.top}/six.npz --data.clients 6 --model.name logistic "
                                f"--run.rounds 60 --run.out {folder} {flags}", launcher))
        last = json.loads((folder / "metrics.jsonl").read_text().splitlines()[-1])
        self.assertGreater(last["dropped"], 0)
        self.assertEqual(accuracy_in(folder), 1)


class Quick(Jobs):
    def test_the_configurations_run_on_two_and_five_ranks(self):
        for name in CONFIGURATIONS:
            for ranks in 2, 5:
                with self.subTest(name=name, ranks=ranks):
                    folder, _ = self.run_ready(name, ranks, "--run.rounds 2 --data.digits.samples_per_client 10 "
                                                            "--data.digits.test_samples 20")
                    self.assertEqual(rounds_in(folder), 2)

    def test_copies_that_do_not_know_each_other_are_refused(self):
        flags = f"--run.rounds 1 --run.out {self.top}/run"
        self.assertIn("gossamer train", self.finish(self.start("simulate", flags, mpirun(2)), code=2))
        for variable in "PMI_SIZE", "SLURM_STEP_NUM_TASKS":
            said = self.finish(self.start("train", flags, ("env", f"{variable}=3")), code=2)
            self.assertIn(f"3 copies ({variable}), but MPI finds only this one", said)
        self.assertFalse((self.top / "run").exists())

    def test_equal_clients_take_turns_at_being_late(self):
        self.check_all_count("simulate", "--cohort.size 4 --sync.backup_workers 2")
        self.check_all_count("simulate", "--cohort.fraction 1 --network.server_mbps 0.002 --cohort.deadline_s 7")
        self.check_all_count("train", "--cohort.size 4 --sync.backup_workers 2", mpirun(1))

    def test_a_ring_that_saves_no_bytes_says_so(self):
        for flags, warning in (("powersgd --compression.all_reduce auto", "% of the uncompressed bytes"),
                               ("random_k", "send plain values"), ("powersgd", None), ("one_bit", None)):
            said = self.finish(self.launch(f"simulate --dry-run --model.name logistic --topology.name ring "
                                           f"--compression.up {flags}"))
            self.assertIn(warning, said) if warning else self.assertNotIn("warning: compression", said)


class Slow(Jobs):
    def test_the_configurations_learn(self):
        for name in CONFIGURATIONS:
            with self.subTest(name):
                folder, said = self.run_ready(name, 2)
                self.assertGreater(accuracy_in(folder), 0.85)
                self.assertNotIn("warning", said)

    def test_a_script_may_give_each_copy_a_simulation(self):
        script = f'"$@" --run.out {self.top}/run$OMPI_COMM_WORLD_RANK; exit $?'
        self.finish(self.start("simulate", "--run.rounds 1", (*mpirun(2), "sh", "-c", script, "sh")))
        self.assertEqual([rounds_in(self.top / f"run{rank}") for rank in (0, 1)], [1, 1])

    def test_rounds_go_on_without_a_paused_rank(self):
        self.check_goes_on(BACKUP, 600)
        self.check_goes_on("--data.clients 3 --cohort.fraction 1 --cohort.deadline_s 0.02", 20)
        self.check_goes_on("--data.clients 3 --cohort.fraction 1 --sync.mode async", 50)

    def test_the_rank_that_holds_up_a_job_is_named(self):
        cases = [(2, "--data.clients 3 --cohort.fraction 1"), (0, "--data.clients 3 --cohort.fraction 1"),
                 (1, "--server.shards 2"), (1, "--topology.name ring"), (2, "--topology.name gossip --data.clients 3"),
                 (1, "--topology.name mpi_allreduce --algorithm.name sync_sgd --client.local_steps 50"),
                 (2, "--pipeline.stages 2 --topology.name parameter_server --data.clients 1")]
        for rank, flags, job in [(rank, flags, self.pause(rank, flags)[0]) for rank, flags in cases]:
            with self.subTest(flags):
                self.wait_until(lambda: "no message from" in job.said(), job)
                self.assertEqual(re.findall(r"rank (\d) on \S+ \(2\d s\)", job.said()), [str(rank)])


if __name__ == "__main__":
    unittest.main()
