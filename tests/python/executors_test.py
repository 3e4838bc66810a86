"""simulate(executor=) and simulate(devices=)."""

import concurrent.futures
import importlib.util
import itertools
import multiprocessing
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import time
import unittest
from unittest import mock

import numpy as np

import gossamer
from federations import LIMIT_S, Federations
from gossamer.simulation import remote
from simulations import evaluate_client, simulate, train, train_batch

TESTS = pathlib.Path(__file__).resolve().parents[1]
RESIDUALS = {"clients": 6, "config": {"compression.up": "one_bit"}}


class InTurns(concurrent.futures.Executor):
    """Gives its processes the tasks in turns, and counts the functions and models that it carries."""

    def __init__(self, size):
        self.pools = [concurrent.futures.ProcessPoolExecutor(1, multiprocessing.get_context("spawn"))
                      for _ in range(size)]
        self._turns = itertools.cycle(self.pools)
        self.tasks = self.functions = self.models = 0

    def submit(self, function, *arguments):
        if function is remote.work:
            self.tasks += 1
            self.functions += bool(arguments[-2])
            self.models += bool(arguments[-1])
        return next(self._turns).submit(function, *arguments)

    def shutdown(self, wait=True):
        for pool in self.pools:
            pool.shutdown(wait)


def wait_until(condition):
    limit = time.monotonic() + LIMIT_S
    while not condition():
        assert time.monotonic() < limit
        time.sleep(0.02)


def killing_once(mark, victim):
    """Returns a function that kills the process victim() in the second round."""
    def function(work):
        if (work.round, work.client) == (2, 1) and not mark.exists():
            mark.touch()
            os.kill(victim(), signal.SIGKILL)
            signal.pause()
        train(work)
    return function


class Executors(Federations):
    def assert_equals_local(self, run, **named):
        local = simulate(self.top / "local", workers=2, **named)
        self.assertEqual((run.model_sha256, run.failures), (local.model_sha256, []))
        self.assertEqual(run.summary["final_test_accuracy"], local.summary["final_test_accuracy"])

    def test_functions_travel_once_and_a_model_once_per_round(self):
        with InTurns(1) as executor:
            run = simulate(self.folder, clients=40, executor=executor, workers=1, evaluate_client=evaluate_client)
        self.assertGreaterEqual(executor.tasks, 24)
        self.assertEqual((executor.functions, executor.models), (1, 5))
        self.assert_equals_local(run, clients=40, evaluate_client=evaluate_client)

    def test_more_processes_than_tasks_stop_asking_for_the_functions(self):
        with InTurns(3) as executor:
            run = simulate(self.folder, train_batch, {"run.rounds": 20}, executor=executor, workers=1, batch=2)
        self.assertLessEqual(executor.functions, 8)
        self.assert_equals_local(run, config={"run.rounds": 20})

    def test_threads_share_no_generator_and_no_worker_remains(self):
        top = self.top

        def draw(work):
            (top / f"{os.getpid()}.pid").touch()
            work.submit({name: array + np.float32(np.random.rand()) for name, array in work.arrays().items()})

        with concurrent.futures.ThreadPoolExecutor(2) as executor:
            run = simulate(self.folder, draw, executor=executor, workers=None)
            self.assertEqual({os.path.exists(f"/proc/{file.stem}") for file in top.glob("*.pid")}, {False})
        self.assert_equals_local(run, function=draw)

    def test_an_executor_that_stays_silent_gets_a_warning(self):
        self.enterContext(mock.patch.multiple("gossamer.simulation.executor", _SILENCE_S=0, _SILENT_TASKS=1000))
        with concurrent.futures.ThreadPoolExecutor(1) as executor:
            executor.submit(wait_until, lambda: "has completed no task" in self.log.text)
            simulate(self.folder, executor=executor, workers=1)
        self.assertEqual(self.log.text.count("has completed no task"), 1)

    def test_an_executor_that_falls_silent_gets_a_warning(self):
        def evaluate(_):
            if not waits:
                count = self.log.text.count("has completed no task")
                waits.append(executor.submit(wait_until, lambda: self.log.text.count("has completed no task") > count))
            return {"loss": 1}

        waits = []
        self.enterContext(mock.patch.multiple("gossamer.simulation.executor", _SILENCE_S=0, _SILENT_TASKS=0))
        with concurrent.futures.ThreadPoolExecutor(1) as executor:
            simulate(self.folder, executor=executor, workers=1, evaluate=evaluate)
        waits[0].result()

    def test_a_worker_is_no_rank_of_the_launcher(self):
        ranks = dict.fromkeys(("OMPI_COMM_WORLD_SIZE", "PMIX_RANK", "PMI_SIZE", "SLURM_NTASKS", "SLURM_PROCID"), "3")
        own = dict.fromkeys(("SLURM_JOB_ID", "SLURM_LOCALID", "OMPI_COMM_WORLD_LOCAL_RANK"), "2")
        group = dict.fromkeys(("WORLD_SIZE", "RANK", "LOCAL_RANK", "MASTER_PORT"), "3")
        for dropped, kept in (ranks | group, own), (ranks, {"RANK": "8"}):
            def check(work):
                assert not dropped.keys() & os.environ.keys() and kept.items() <= os.environ.items()
                assert os.environ["PYTHONHASHSEED"] == "0"
                train(work)

            with mock.patch.dict(os.environ, dropped | kept, PYTHONHASHSEED="6640"):
                self.assertEqual(simulate(self.top / str(len(kept)), check, workers=1).failures, [])

    def test_idle_workers_are_released_and_start_again(self):
        def evaluate(_):
            wait_until(lambda: not remote._runs)
            return {"loss": 1}

        self.enterContext(mock.patch.object(remote, "_IDLE_S", 0.3))
        with concurrent.futures.ThreadPoolExecutor(1) as executor:
            run = simulate(self.folder, config={"run.rounds": 2}, executor=executor, workers=1, evaluate=evaluate)
        self.assert_equals_local(run, config={"run.rounds": 2})

    def test_a_worker_that_dies_costs_no_update(self):
        with concurrent.futures.ThreadPoolExecutor(2) as executor:
            run = simulate(self.folder, killing_once(self.top / "mark", os.getpid), executor=executor, workers=2)
        self.assertIn("sent again: client 1, round 2: its worker has died with signal 9", self.logged())
        self.assert_equals_local(run)

    def test_a_run_resumes_after_its_executor_has_broken(self):
        config = {"server.checkpoint_every": 1}
        with InTurns(1) as executor:
            self.refused(gossamer.WorkerError, "failed 3 times: BrokenProcessPool", simulate, self.folder,
                         killing_once(self.top / "mark", os.getppid), config, executor=executor, workers=1)
        self.assert_equals_local(simulate(self.folder, config={**config, "run.resume": True}))

    def test_ctrl_c_that_also_interrupts_a_task_leaves_a_checkpoint(self):
        mark, script = self.top / "mark", os.getpid()

        def interrupting(work):
            if (work.round, work.client) == (2, 3) and not mark.exists():
                mark.touch()
                os.kill(script, signal.SIGINT)
                os.kill(os.getppid(), signal.SIGINT)
                signal.pause()
            train(work)

        self.addCleanup(signal.signal, signal.SIGINT, signal.signal(signal.SIGINT, signal.default_int_handler))
        ring = {"topology.name": "ring", "run.rounds": 40, "server.checkpoint_every": 100}
        with InTurns(1) as executor:
            self.refused(KeyboardInterrupt, "resume it", simulate, self.folder, interrupting, ring, executor=executor,
                         workers=1)
        self.assertEqual(gossamer.Run(self.folder).summary["stopped_by"], "signal")
        self.assert_equals_local(simulate(self.folder, config={**ring, "run.resume": True}), config=ring)

    def test_the_scripts_folders_come_before_the_executors(self):
        for version in "12":
            (self.top / version).mkdir()
            (self.top / version / "versioned.py").write_text(f"STEP = {version}")

        def step(work):
            work.submit({"w": work.arrays()["w"] + importlib.import_module("versioned").STEP})

        with InTurns(1) as executor, mock.patch.object(sys, "path", [*sys.path, str(self.top / "1")]):
            executor.submit(int).result(LIMIT_S)
            sys.path.insert(1, str(self.top / "2"))
            run = simulate(self.folder, step, {"run.rounds": 1}, 1, {"w": np.zeros(1)}, 1, executor=executor)
        self.assertEqual(run.model["w"], 2)

    def test_another_python_is_refused(self):
        with InTurns(1) as executor, mock.patch.object(sys.implementation, "cache_tag", "cpython-39"):
            self.refused(gossamer.WorkerError, "and the script cpython-39", simulate, self.folder, executor=executor,
                         workers=1)

    def test_arguments_are_checked(self):
        executor = concurrent.futures.Executor()
        self.enterContext(mock.patch.dict(os.environ, CUDA_VISIBLE_DEVICES="3"))
        for line, named in (("client.get_executor()", {"executor": object()}), ("as workers=", {"executor": executor}),
                            ("executor= needs workers", {"executor": executor, "workers": 0}),
                            ("devices= needs workers", {"devices": [0], "workers": 0}),
                            ("let the cluster set", {"executor": executor, "devices": [0]}),
                            ("the last visible GPU is cuda:0", {"devices": [1]}),
                            *(("a list of GPUs", {"devices": wrong}) for wrong in (2, [], "01", ["cpu"], [-1]))):
            self.refused(gossamer.UsageError, line, simulate, self.folder, **{"workers": None, **named})

    def test_each_worker_gets_one_of_the_visible_gpus(self):
        top = self.top

        def note(work):
            (top / f"{os.getpid()}.gpu").write_text(os.environ["CUDA_VISIBLE_DEVICES"])
            train(work)

        with mock.patch.dict(os.environ, CUDA_VISIBLE_DEVICES="4,5,GPU-ab"):
            simulate(self.folder, note, devices=[0, "cuda:2"], workers=None)
        self.assertEqual(sorted(file.read_text() for file in top.glob("*.gpu")), ["4", "GPU-ab"])

    @unittest.skipUnless(importlib.util.find_spec("distributed"), "Dask is not installed")
    def test_a_dask_worker_that_is_killed_costs_no_update(self):
        import distributed
        with distributed.LocalCluster(n_workers=2, threads_per_worker=2, host="127.0.0.1",
                                      dashboard_address="127.0.0.1:0") as cluster, cluster.get_client() as client:
            run = simulate(self.folder, killing_once(self.top / "mark", os.getppid), executor=client.get_executor(),
                           workers=4, **RESIDUALS)
        self.assertTrue((self.top / "mark").exists())
        self.assert_equals_local(run, **RESIDUALS)

    @unittest.skipUnless(importlib.util.find_spec("mpi4py") and shutil.which("mpirun"), "mpi4py or mpirun is missing")
    def test_under_mpirun_on_two_further_hosts(self):
        (self.top / "job.py").write_text(f"""
import pathlib, socket, sys
from mpi4py.futures import MPIPoolExecutor
sys.path.append({str(TESTS / "python")!r})
from simulations import simulate, train

def note(work):
    pathlib.Path(socket.gethostname() + ".host").touch()
    train(work)

if __name__ == "__main__":
    with MPIPoolExecutor() as executor:
        simulate("run", note, executor=executor, workers=None, **{RESIDUALS})
""")
        mpirun = ('"$GOSSAMER_ON_HOST" host0 mpirun --allow-run-as-root --mca plm ^slurm --mca plm_rsh_agent '
                  '"$GOSSAMER_ON_HOST" --mca pml ob1 --mca btl tcp,self --mca btl_tcp_if_include $GOSSAMER_SUBNET '
                  '--mca oob_tcp_if_include $GOSSAMER_SUBNET --host host0,host1,host2 --bind-to none -n 3 "$@"')
        job = subprocess.run([TESTS / "network/hosts.sh", "3", "sh", "-c", mpirun, "sh", sys.executable, "-m",
                              "mpi4py.futures", "job.py"], cwd=self.top, capture_output=True, text=True,
                             timeout=LIMIT_S)
        if job.returncode == 77:
            self.skipTest(job.stderr)
        self.assertEqual(job.returncode, 0, job.stderr)
        self.assertEqual(sorted(file.stem for file in self.top.glob("*.host")), ["host1", "host2"])
        self.assert_equals_local(gossamer.Run(self.folder), **RESIDUALS)


if __name__ == "__main__":
    unittest.main()
