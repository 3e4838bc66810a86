"""A loop that could not be restarted is told so in its first epoch, and one that could is told nothing."""

import concurrent.futures
import itertools
import unittest
from unittest import mock

import torch
from torch.utils import data

import gossamer
from ddp_loop_shapes import Scaler, prefetched
from forked_peers import ForkedPeers
from groups import batch, free_address, small_net


class Script:
    def __init__(self, wrap, listed):
        self.net = small_net()
        self.optimizers = [torch.optim.SGD(self.net[layer].parameters(), 0.01) for layer in (0, 2)]
        self.ddp = wrap(self.net, *(self.optimizers[index] for index in listed))

    def loader(self):
        return gossamer.torch.DistributedLoader(data.DataLoader(batch(0, 0, 7)[0]), self.ddp)

    def train(self, batches, before=lambda index: None):
        for index, inputs in enumerate(batches):
            before(index)
            for optimizer in self.optimizers:
                optimizer.zero_grad()
                self.ddp(inputs).sum().backward()
                optimizer.step()

    def by_steps(self, before=lambda index: None):
        self.train(batch(self.ddp.steps, 0)[0], before)

    def by_epochs(self, batches=lambda loader: loader, before=lambda index: None):
        for _ in (loader := self.loader()).epochs(1):
            self.train(batches(loader), before)

    def set_rate(self, index):
        self.optimizers[0].param_groups[0]["lr"] = 0.01 / (1 + index)


class Loops(ForkedPeers):
    def warnings_of(self, loop, listed=(0, 1), **named):
        self.address = free_address()
        script = Script(lambda net, *objects: self.ddp(net, 0, *objects, count=1, **named), listed)
        with script.ddp, mock.patch.object(gossamer.log.logger, "warning") as warning:
            loop(script)
        return [call.args[-1] for call in warning.mock_calls]

    def assert_warns(self, remedy, *arguments, **named):
        self.assertEqual([remedy in one for one in self.warnings_of(*arguments, **named)], [True], remedy)

    def test_those_that_restart(self):
        def by_position(script):
            script.by_epochs(lambda loader: (loader.position, loader)[1], script.set_rate)
        for loop in Script.by_steps, Script.by_epochs, by_position, lambda script: script.by_steps(script.set_rate):
            self.assertEqual(self.warnings_of(loop), [])
        self.assertEqual(self.warnings_of(Script.by_epochs, (1, 0)), [])

    def test_counts_of_their_own(self):
        def accumulate(script):
            for _ in (loader := script.loader()).epochs(1):
                for index, inputs in enumerate(loader):
                    script.ddp(inputs).sum().backward()
                    if index % 2:
                        script.optimizers[1].step()
        self.assert_warns("while ddp.steps < N", lambda script: script.train(batch(0, 0)[0]))
        self.assert_warns("loader.epochs(N)", lambda script: script.train(script.loader()))
        self.assert_warns("loader.position", lambda script: script.by_epochs(before=script.set_rate))
        self.assert_warns("loader.position", accumulate)
        self.assert_warns("loader.position", lambda script: script.by_epochs(lambda one: itertools.islice(one, 3)))

    def test_optimizers_and_schedulers(self):
        def schedule(script):
            torch.optim.lr_scheduler.StepLR(script.optimizers[0], 10)
            script.by_steps()

        def leave_the_last(script):
            del script.optimizers[1]
            script.train(batch(script.ddp.steps, 0, 201)[0])
        self.assert_warns("pass all in `optimizers`", Script.by_steps, [1])
        self.assert_warns("order of their steps", Script.by_steps, (1, 0))
        self.assert_warns("pass that in `state`", schedule)
        self.assert_warns("does not step", leave_the_last)

    def test_a_group_of_parameters_that_is_added_later(self):
        def add(script):
            script.by_steps(lambda index: index == 3 and script.optimizers[0].add_param_group({"params": []}))
            saved.update(script.ddp.checkpoint())
        saved = {}
        self.assert_warns("add_param_group()", add)
        self.assertRaisesRegex(gossamer.RunError, "add_param_group", self.warnings_of, None, checkpoint=saved)

    def test_a_checkpoint_within_a_step(self):
        def save(script):
            script.ddp(batch(script.ddp.steps, 0)[0]).sum().backward()
            script.ddp.checkpoint()
        self.assert_warns("cannot be resumed", save)

    def test_a_checkpoint_after_a_break_ends_the_epoch_if_a_scheduler_has_stepped_or_the_last_ended_there(self):
        def loop(script, has_scheduler):
            script.ddp.share(schedule := torch.optim.lr_scheduler.StepLR(script.optimizers[0], 10))
            for epoch in (loader := script.loader()).epochs(2):
                script.train(itertools.islice(loader, 3 - loader.position))
                if has_scheduler:
                    schedule.step()
                self.assertEqual(script.ddp.checkpoint()["position"]["is_over"], has_scheduler or epoch == 1)
        self.assertEqual(self.warnings_of(lambda script: loop(script, True)), [])
        self.assert_warns("goes on within the epoch", lambda script: loop(script, False))

    def test_a_step_that_a_wrapped_scaler_skips_is_over(self):
        def skip(script):
            holder = torch.nn.Module()
            holder.inner = type("GradScaler", (Scaler,), {})("cpu", 4.0)
            script.ddp.share(holder)
            script.ddp(batch(script.ddp.steps, 0)[0]).sum().backward()
            holder.inner.factor = 2.0
            self.assertEqual(script.ddp.checkpoint()["steps"], 1)
        self.assertEqual(self.warnings_of(skip), [])

    def test_a_loader_with_an_iteration_of_its_own(self):
        own = type("Own", (data.DataLoader,), {"__iter__": lambda _: iter(())})([1])
        self.assert_warns("Own.__iter__()", lambda script: gossamer.torch.DistributedLoader(own, script.ddp))

    def test_loaders(self):
        def chained(*loaders):
            return (inputs for loader in loaders for inputs in loader)

        def across_epochs(script):
            loader = script.loader()
            self.assertEqual(loader.epoch, 0)
            script.train(prefetched(chained(loader, loader), 1))

        def twice(loader):
            return (inputs for inputs in loader for _ in range(2))

        def on_a_thread(loader):
            with concurrent.futures.ThreadPoolExecutor() as pool:
                yield pool.submit(next, batches := iter(loader)).result()
                yield from batches
        self.assert_warns("ConcatDataset", lambda script: script.by_epochs(lambda one: chained(one, script.loader())))
        self.assert_warns("its own prefetcher", across_epochs)
        self.assert_warns("fewer batches at once", lambda script: script.by_epochs(list))
        self.assert_warns("local steps per batch", lambda script: script.by_epochs(twice),
                          config={"algorithm.name": "local_sgd"})
        for line, loop in [("twice in one epoch", lambda script: script.by_epochs(lambda one: chained(one, one))),
                           (r"loader.epochs\(1, 2\)", lambda script: (script.by_epochs(), script.by_epochs())),
                           ("another thread", lambda script: script.by_epochs(on_a_thread))]:
            self.assertRaisesRegex(gossamer.UsageError, line, self.warnings_of, loop)


if __name__ == "__main__":
    unittest.main()
