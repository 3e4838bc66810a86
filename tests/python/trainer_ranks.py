"""Runs the scripts of trainer_scripts.py and trainer_shapes.py as ranks in processes."""

import importlib.util
import json
import logging
import multiprocessing
import os
import signal
import unittest

import torch

from federations import LIMIT_S
from groups import PATIENT, Groups

FRAMEWORKS = ("lightning", "transformers", "accelerate")
HAS_FRAMEWORKS = all(map(importlib.util.find_spec, FRAMEWORKS))
if HAS_FRAMEWORKS:
    import trainer_scripts
    import trainer_shapes

FORK = multiprocessing.get_context("fork")  # the frameworks are imported once
WAITING = {"topology.min_peers": 2}  # the survivor waits, so the result is that of an unbroken run


class Rank:
    """A script in a process. `events` maps a step to a function that is called before its first batch."""

    def __init__(self, test, script, rank, config=None, events=None, uses_ddp=False, **named):
        self.rank, self.config, self.events = rank, [PATIENT, config], dict(events or {})
        self.address, self.test = None if uses_ddp else test.address, test
        self.folder = test.top / str(len(list(test.top.iterdir())))
        self.folder.mkdir()
        self.process = FORK.Process(target=self._run, args=(script, named))
        self.process.start()
        test.addCleanup(self.process.kill)

    def _run(self, script, named):
        os.chdir(self.folder)
        with open("log", "w") as log:
            os.dup2(log.fileno(), 1)
            os.dup2(log.fileno(), 2)
        logging.getLogger("gossamer").handlers = [logging.lastResort]  # warnings go into the log
        os.environ.update(RANK=str(self.rank), LOCAL_RANK=str(self.rank), WORLD_SIZE=str(self.test.world_size))
        if self.address is None:
            os.environ.update(MASTER_ADDR="127.0.0.1", LOCAL_WORLD_SIZE="2", GLOO_SOCKET_IFNAME="lo")
            torch.distributed.init_process_group("gloo", f"file://{self.test.store}", rank=self.rank, world_size=2)
        model, steps, metric = script(self, **named)
        torch.save((torch.nn.utils.parameters_to_vector(model.parameters()).detach(), steps, metric), "result")

    def before_batch(self, step, numbers):
        self.events.pop(step, lambda: None)()
        with open("batches", "a") as file:
            print(json.dumps(numbers.tolist()), file=file)

    def batches(self):
        return [json.loads(line) for line in (self.folder / "batches").read_text().splitlines()]

    def ended(self, code=0):
        self.process.join(LIMIT_S)
        if self.process.exitcode != code:  # the cause is often in another rank's log
            logs = "".join(f"\n{log}:\n{log.read_text()}" for log in sorted(self.test.top.glob("*/log")))
            self.test.fail(f"rank {self.rank} ended with {self.process.exitcode}, not with {code}{logs}")
        return (self.folder / "log").read_text()

    def result(self):
        self.ended()
        return torch.load(self.folder / "result")


def die(number=signal.SIGKILL):
    os.kill(os.getpid(), number)


@unittest.skipUnless(HAS_FRAMEWORKS, "lightning, transformers or accelerate is not installed")
class Trainers(Groups):
    """With two ranks a run has 9 steps in 3 epochs."""

    script, references, world_size = "", {}, 2

    def rank(self, *arguments, **named):
        return Rank(self, (vars(trainer_scripts) | vars(trainer_shapes))[self.script], *arguments, **named)

    def reference(self, **named):
        key = (type(self), str(named))
        if key not in self.references:
            self.store = self.top / "store"
            ranks = [self.rank(rank, uses_ddp=True, **named) for rank in range(2)]
            self.references[key] = [(rank.result(), rank.batches()) for rank in ranks]
        return self.references[key]

    def assert_one_result(self, ranks, expected=None):
        first, second = (rank.result() for rank in ranks)
        self.assertTrue(torch.equal(first[0], second[0]))
        self.assertEqual(first[1:], second[1:])
        if expected is not None:
            torch.testing.assert_close(first, expected, rtol=0, atol=1e-6)
        return first

    def restarted(self, lost, step, **named):
        ranks = [self.rank(rank, WAITING, {step: die} if rank == lost else {}, **named) for rank in range(2)]
        ranks[lost].ended(-signal.SIGKILL)
        ranks[lost] = self.rank(lost, WAITING, **named)
        return ranks

    def assert_survives(self, lost, step, **named):
        expected = self.reference(**named)[0][0]
        ranks = self.restarted(lost, step, **named)
        result = self.assert_one_result(ranks, expected)
        for rank in ranks:  # a warning that it could not restart would be false
            self.assertNotIn("restart", rank.ended().replace(str(self.top), ""))
        return result

    def assert_refused(self, text, config=None, **named):
        for rank in [self.rank(rank, config, **named) for rank in range(2)]:
            self.assertIn(text, rank.ended(1).splitlines()[-1])
