"""gossamer.torch.DistributedDataParallel against PyTorch's, and what users' loops contain."""

import contextlib
import copy
import unittest
from pathlib import Path
from unittest import mock

import torch
from torch import nn
from torch.utils.checkpoint import checkpoint

import gossamer
from forked_peers import ForkedPeers, die
from gossamer.peer import Peer
from groups import batch, free_address, small_net, state_of

TINY = {"bucket_cap_mb": 1e-4}  # nearly each tensor has its own bucket
needs_scaler = unittest.skipUnless(hasattr(torch.amp, "GradScaler"), "GradScaler on the CPU needs PyTorch 2.3")


def loss_of(net, step, rank):
    inputs, targets = batch(step, rank)
    return nn.functional.mse_loss(net(inputs), targets)


def adam(net):
    return torch.optim.Adam(net.parameters(), lr=0.01)


def gradients(net):
    return {name: tensor.grad.clone() for name, tensor in net.named_parameters() if tensor.grad is not None}


class Branches(nn.Module):
    """Its second branch is first used in step 2, and at one rank."""

    def __init__(self, seed):
        super().__init__()
        self.first, self.frozen = small_net(seed), small_net(seed + 10).requires_grad_(False)
        self.norm = nn.BatchNorm1d(batch(0, 0)[1].shape[1])
        self.second, self.never = small_net(seed + 20), small_net(seed + 30)

    def forward(self, inputs, branches):
        outputs = self.norm(self.first(inputs) + self.frozen(inputs))
        return outputs + self.second(inputs) if branches else outputs


class AsDdp(ForkedPeers):
    def assert_as_ddp(self, train, **named):
        def ours(rank):
            with contextlib.ExitStack() as stack:
                return train(rank, lambda net, *objects: stack.enter_context(self.ddp(net, rank, *objects, **TINY)))

        def theirs(rank):
            torch.distributed.init_process_group("gloo", f"file://{self.top}/store", rank=rank, world_size=2)
            return train(rank, lambda net, *_: nn.parallel.DistributedDataParallel(net, **named))

        self.assert_same_bits(*self.together(ours), self.together(theirs)[0])

    def test_accumulation_clipping_a_schedule_buffers_and_unused_parameters(self):
        def train(rank, wrap):
            net = Branches(seed=rank)
            optimizer = adam(net)
            schedule = torch.optim.lr_scheduler.StepLR(optimizer, 2, 0.5)
            ddp = wrap(net, optimizer, schedule)
            for step in range(5):
                optimizer.zero_grad(set_to_none=True)
                for part in range(2):
                    inputs, targets = batch(2 * step + part, rank)
                    with contextlib.nullcontext() if part else ddp.no_sync():
                        nn.functional.mse_loss(ddp(inputs, (step, rank) == (2, 1)), targets).backward()
                self.assertIsNone(net.never[0].weight.grad)
                self.assertGreater(nn.utils.clip_grad_norm_(net.parameters(), 0.1), 0.1)
                optimizer.step()
                schedule.step()
            return state_of(net)
        self.assert_as_ddp(train, find_unused_parameters=True)

    @needs_scaler
    def test_an_overflow_at_one_peer_makes_all_skip_the_step(self):
        def train(rank, wrap):
            net, scaler = small_net(rank), torch.amp.GradScaler("cpu", init_scale=256)
            optimizer = adam(net)
            ddp = wrap(net, optimizer, scaler)
            for step in range(6):
                self.assertEqual(getattr(ddp, "steps", step), step)
                optimizer.zero_grad()
                scaler.scale(loss_of(ddp, step, rank) * (1e38 if rank and step in (2, 3) else 1)).backward()
                scaler.unscale_(optimizer)
                nn.utils.clip_grad_norm_(net.parameters(), 0.1)
                scaler.step(optimizer)
                scaler.update()
            self.assertEqual(scaler.get_scale(), 64)
            return state_of(net)
        self.assert_as_ddp(train)


class Passes(ForkedPeers):
    def assert_mean(self, loss, make=small_net, config=None, before=lambda ddp, step: None):
        def train(rank):
            net, found = make(), []
            with self.ddp(net, rank, config=config, **TINY) as ddp:
                for step in range(3):
                    before(ddp, step)
                    net.zero_grad(set_to_none=True)
                    loss(ddp, step, rank).backward()
                    found.append(gradients(net))
                    self.assertEqual(ddp.steps, step + 1)
            return found

        def expected(_):
            net, found = make(), []
            for step in range(3):
                net.zero_grad(set_to_none=True)
                for rank in range(2):
                    (loss(net, step, rank) / 2).backward()
                found.append(gradients(net))
            return found

        for first, second, right in zip(*self.together(train), *self.together(expected, 1)):
            self.assert_same_bits(first, second)
            self.assert_near(first, right)

    def test_reentrant_checkpoints_that_share_a_layer(self):
        class Repeated(nn.Sequential):
            def forward(self, inputs, times):
                values = self[0](inputs)
                for _ in range(times):
                    values = checkpoint(self[1], values, use_reentrant=True)
                return values

        def make():
            torch.manual_seed(0)
            return Repeated(nn.Linear(batch(0, 0)[0].shape[1], 40), nn.Linear(40, 40))
        self.assert_mean(lambda net, step, rank: net(batch(step, rank)[0], 1 + step * rank).square().mean(), make)

    def test_a_gradient_penalty(self):
        def loss(net, step, rank):
            inputs = batch(step, rank)[0].requires_grad_()
            outputs = net(inputs).sum()
            return outputs + torch.autograd.grad(outputs, inputs, create_graph=True)[0].square().sum()
        self.assert_mean(loss)

    def test_a_pass_that_raises_halfway_at_one_peer_leaves_no_trace(self):
        def fail(ddp, step):
            if (ddp.rank, step) == (1, 1):
                hidden = ddp.module[0](batch(9, 9)[0])
                hidden.register_hook(lambda _: 1 / 0)
                with self.assertRaises(ZeroDivisionError):
                    ddp.module[1:](hidden).sum().backward()
        self.assert_mean(loss_of, before=fail)

    def test_channels_last_and_mixed_types(self):
        class Mixed(nn.Module):
            def __init__(self):
                super().__init__()
                torch.manual_seed(0)
                self.first = nn.Conv2d(3, 4, 2).to(memory_format=torch.channels_last)
                self.second = nn.Conv2d(4, 2, 2).double().to(memory_format=torch.channels_last)

            def forward(self, seed):
                images = torch.randn(2, 3, 4, 4, generator=torch.Generator().manual_seed(seed))
                return self.second(self.first(images).double()).square().mean()
        self.assert_mean(lambda net, step, rank: net(2 * step + rank), Mixed)

    def test_gradients_travel_in_the_memory_order_of_the_lowest_rank(self):
        def backward(net, seed):
            net(torch.randn(2, 3, 4, 4, generator=torch.Generator().manual_seed(seed))).square().mean().backward()

        def train(rank, last_at):
            torch.manual_seed(0)
            alone = nn.Conv2d(3, 9, (2, 3))
            net = copy.deepcopy(alone)
            if rank in last_at:
                net.to(memory_format=torch.channels_last)
            with self.ddp(net, rank) as ddp, mock.patch.object(Peer, "add", autospec=True, side_effect=Peer.add) as add:
                for step in range(4):
                    backward(ddp, 2 * step + rank)
                    backward(alone, 2 * step)
                    backward(alone, 2 * step + 1)
                    torch.testing.assert_close(net.weight.grad, alone.weight.grad / 2)
            return net.weight.grad.data_ptr() in add.call_args.args[2].values()

        for last_at in (0, 1), (0,), (1,):
            self.address = free_address()
            self.assertEqual(self.together(lambda rank: train(rank, last_at)), [True, len(last_at) == 2])

    def test_moments_of_another_memory_format_get_the_strides_of_their_parameter(self):
        def resume():
            saved = None
            for layout in torch.channels_last, torch.contiguous_format:
                net = nn.Conv2d(3, 4, 2).to(memory_format=layout)
                with self.ddp(net, 0, optimizer := adam(net), count=1, checkpoint=saved) as ddp:
                    if not saved:
                        ddp(torch.randn(2, 3, 4, 4)).sum().backward()
                        optimizer.step()
                        saved, expected = ddp.checkpoint(), optimizer.state[net.weight]["exp_avg"].contiguous()
            torch.testing.assert_close(optimizer.state[net.weight]["exp_avg"], expected, check_stride=True)
        self.fork(resume).result()

    def test_peers_of_one_host_share_memory_until_they_close(self):
        def lanes():
            return Path("/proc/self/maps").read_text().count("/memfd:gossamer-")

        def train(rank):
            with self.ddp(small_net(), rank) as ddp:
                loss_of(ddp, 0, rank).backward()
                during = lanes()
                loss_of(ddp, 1, rank).backward()
            return during, lanes()
        self.assertEqual(self.together(train), [(2, 0)] * 2)

    def test_a_model_of_16_bits_gets_a_hint_between_hosts(self):
        def warnings(dtype, config, is_loopback):
            with (mock.patch("gossamer.torch.ddp._is_on_loopback", return_value=is_loopback),
                  mock.patch("gossamer.torch.ddp.warn_once") as warn):
                self.ddp(small_net().to(dtype), 0, count=1, config=config).close()
            return "".join(call.args[0] for call in warn.call_args_list)
        self.assertIn("'compression.up': 'bf16'", self.fork(warnings, torch.bfloat16, None, False).result())
        for case in ((torch.float32, None, False), (torch.half, None, True),
                     (torch.half, {"compression": {"up": "none"}}, False)):
            self.assertEqual(self.fork(warnings, *case).result(), "")

    def test_weights(self):
        def train(rank):
            net = nn.Linear(1, 1, bias=False)
            with self.ddp(net, rank) as ddp:
                ddp.weight = (1, 3)[rank]
                ddp(torch.tensor([8.0 * rank])).backward()
            return net.weight.grad.item()
        self.assertEqual(self.together(train), [6, 6])

    def test_buffers_of_any_type_and_value(self):
        def values(rank):
            return {"count": torch.tensor(2 ** 53 + 1 + rank), "range": torch.tensor([float("inf"), -1e300 - rank],
                    dtype=torch.float64), "flags": torch.tensor([rank == 0, True, False]),
                    "phase": torch.tensor([1j + rank]), "half": torch.full((3, 2), 0.1 + rank, dtype=torch.half).t()}

        def train(rank):
            net = small_net()
            for name, value in values(0).items():
                net.register_buffer(f"of_{name}", torch.zeros_like(value))
            with self.ddp(net, rank) as ddp:
                for name, value in values(rank).items():
                    setattr(net, f"of_{name}", value)
                loss_of(ddp, 0, rank).backward()
            return {name: getattr(net, f"of_{name}") for name in values(0)}
        for found in self.together(train):
            for name, value in values(0).items():
                self.assertTrue(torch.equal(found[name], value), name)

    def test_eden_leaves_unused_rows_alone_with_any_number_of_threads(self):
        def trained(threads):
            def train(rank):
                table = torch.nn.Embedding.from_pretrained(torch.ones(9000, 24), freeze=False)
                adam = torch.optim.Adam(table.parameters(), lr=0.01)
                with self.ddp(table, rank, adam, config={"compression.up": "eden", "run.threads": threads}) as ddp:
                    for _ in range(3):
                        adam.zero_grad()
                        ddp(torch.arange(rank, 9000, 10)).square().sum().backward()
                        adam.step()
                return table.weight.detach().numpy()
            return self.together(train)
        first, second = trained(1)
        self.assertTrue((first == second).all() and (first == trained(3)[1]).all())
        is_used = torch.arange(9000).numpy() % 10 < 2
        self.assertTrue((first[~is_used] == 1).all())
        self.assertAlmostEqual(first[is_used].mean(), 0.97, delta=0.002)  # three steps of Adam

    def test_dgc_has_no_momentum_unless_it_is_asked_for(self):
        def trained(of_optimizer, **given):
            def train(rank):
                net = small_net()
                optimizer = torch.optim.SGD(net.parameters(), lr=0.1, momentum=of_optimizer)
                with self.ddp(net, rank, optimizer, config={"compression": {"up": "dgc", **given}}) as ddp:
                    for step in range(3):
                        optimizer.zero_grad()
                        loss_of(ddp, step, rank).backward()
                        optimizer.step()
                return net[0].bias.tolist()
            return self.together(train)[0]
        without = trained(0.9, momentum_correction="off")
        self.assertEqual(trained(0.9), without)
        self.assertNotEqual(trained(0.9, momentum=0.9), without)
        self.assertEqual(trained(0), trained(0, momentum_correction="off"))

    @needs_scaler
    def test_residuals_survive_an_overflow_and_follow_the_scale(self):
        def train(rank, overflows):
            net = small_net()
            optimizer = torch.optim.SGD(net.parameters(), lr=0.1)
            scaler = torch.amp.GradScaler("cpu", init_scale=256, growth_interval=2, enabled=overflows)
            config = {"compression.up": "top_k", "compression.top_k.density": 0.1, "compression.min_size": 0}
            with self.ddp(net, rank, optimizer, scaler, config=config, **TINY) as ddp:
                for step in (0, 1, 2, None, 3, 4, 5) if overflows else range(6):
                    optimizer.zero_grad()
                    factor = 1e38 if step is None and rank else 1
                    scaler.scale(loss_of(ddp, step or 0, rank) * factor).backward()
                    self.assertLess(net[0].weight.grad.nan_to_num().count_nonzero(), net[0].weight.numel() / 2)
                    scaler.step(optimizer)
                    scaler.update()
            return state_of(net)
        self.assert_same_bits(*self.together(lambda rank: train(rank, True)),
                              *self.together(lambda rank: train(rank, False)))


class Restarts(ForkedPeers):
    def restarted(self, train):
        """Rank 0 dies in step 3, so rank 1 waits for it, and the result is that of an unbroken run."""
        first, survivor = self.fork(train, 0, 3), self.fork(train, 1, None)
        self.assertEqual(first.outcome()[0], "killed")
        results = [self.fork(train, 0, None).result(), survivor.result()]
        self.assert_same_bits(*results, *self.together(lambda rank: train(rank, None)))

    def test_objects_that_are_shared_later_and_frozen_parameters_that_change(self):
        def train(rank, dies_at):
            net = nn.ModuleList([small_net(rank), small_net(rank + 5).requires_grad_(False)])
            with self.ddp(net, rank, **TINY) as ddp:
                optimizer = torch.optim.Adam(net[0].parameters(), lr=0.01 * (1 + rank))
                ddp.share(optimizer)
                schedule = torch.optim.lr_scheduler.ExponentialLR(optimizer, 0.5)
                ddp.share(schedule)
                for step in range(ddp.steps, 6):
                    if step == dies_at:
                        die()
                    optimizer.zero_grad()
                    (loss_of(net[0], step, rank) * loss_of(net[1], step, rank)).backward()
                    optimizer.step()
                    schedule.step()
                    net[1][0].weight.data.lerp_(net[0][0].weight.data, 0.5)
            self.assertEqual(schedule.get_last_lr(), [0.01 / 64])
            return state_of(net)
        self.restarted(train)

    def test_a_newcomer_lets_the_rest_of_a_step_with_two_optimizers_pass(self):
        def train(rank, dies_at):
            nets = nn.ModuleList([small_net(rank), small_net(rank + 5)])
            optimizers, seen = [adam(net) for net in nets], []
            with self.ddp(nets, rank, *optimizers) as ddp:
                while (step := ddp.steps) < 5:
                    seen.append(step)
                    for net, optimizer in zip(nets, optimizers):
                        if step == dies_at and net is nets[1]:
                            die()
                        nets.zero_grad(set_to_none=True)
                        loss_of(net, step, rank).backward()
                        optimizer.step()
            return seen, state_of(nets)

        first, survivor = self.fork(train, 0, 2), self.fork(train, 1, None)
        self.assertEqual(first.outcome()[0], "killed")
        (steps, model), (all_steps, other) = self.fork(train, 0, None).result(), survivor.result()
        self.assertEqual((steps, all_steps), ([3, 4], [0, 1, 2, 3, 4]))
        self.assert_same_bits(model, other)

    def test_powersgd_goes_on_with_a_newcomer_that_has_no_factor(self):
        def train(rank, dies_at):
            net = small_net(rank)
            optimizer = adam(net)
            with self.ddp(net, rank, optimizer, config={"compression.up": "powersgd"}) as ddp:
                while (step := ddp.steps) < 40:
                    if step == dies_at:
                        die()
                    optimizer.zero_grad()
                    loss_of(net, step, rank).backward()
                    self.assertEqual(torch.linalg.matrix_rank(net[0].weight.grad, rtol=1e-4), 4)
                    optimizer.step()
            self.assertLess(loss_of(net, 99, 0), loss_of(small_net(), 99, 0) / 2)
            return state_of(net)

        first, survivor = self.fork(train, 0, 3), self.fork(train, 1, None)
        self.assertEqual(first.outcome()[0], "killed")
        self.assert_same_bits(self.fork(train, 0, None).result(), survivor.result())

    def test_a_script_with_a_checkpoint_of_its_own_gives_its_step(self):
        def train(rank):
            net = small_net(rank)
            with self.ddp(net, rank, steps=7 * rank) as ddp:
                return ddp.steps, state_of(net)
        for steps, model in self.together(train):
            self.assertEqual(steps, 7)
            self.assert_same_bits(model, state_of(small_net(1)))

    def test_a_finished_run_resumes_without_a_step(self):
        def train(rank, saved):
            net = small_net(rank)
            with self.ddp(net, rank, count=3, checkpoint=saved) as ddp:
                optimizer = adam(net)
                ddp.share(optimizer)
                while ddp.steps < 1:
                    loss_of(ddp, 0, rank).backward()
                    optimizer.step()
                return ddp.checkpoint()
        saved = self.together(lambda rank: train(rank, None), 3)[0]
        for again in self.together(lambda rank: train(rank, saved), 3):
            self.assert_same_bits(again["module"], saved["module"])

    def test_the_newest_checkpoint_of_any_rank_resumes_the_group(self):
        def train(rank, steps, saved=None):
            net = small_net(rank)
            optimizer = adam(net)
            schedule = torch.optim.lr_scheduler.ExponentialLR(optimizer, 0.5)
            with self.ddp(net, rank, optimizer, schedule, checkpoint=saved) as ddp:
                for step in range(ddp.steps, steps):
                    optimizer.zero_grad()
                    loss_of(ddp, step, rank).backward()
                    optimizer.step()
                    schedule.step()
                torch.save(ddp.checkpoint(), self.top / f"{steps}.{rank}")
            return state_of(net)
        self.together(lambda rank: train(rank, 3))
        resumed = self.together(lambda rank: train(rank, 6, torch.load(self.top / "3.1") if rank else None))
        self.assert_same_bits(*resumed, *self.together(lambda rank: train(rank, 6)))

    def test_a_loop_that_ignores_the_steps_of_its_group_is_refused(self):
        def train(rank, dies_at):
            with self.ddp(small_net(), rank) as ddp:
                for step in range(4):
                    if step == dies_at:
                        die()
                    loss_of(ddp, step, rank).backward()

        first, survivor = self.fork(train, 0, 2), self.fork(train, 1, None)
        self.assertEqual(first.outcome()[0], "killed")
        kind, message = self.fork(train, 0, None).outcome()
        self.assertEqual(kind, "RunError")
        self.assertIn("has taken the group's step 2, and its loop has not asked for it", message)
        survivor.result()


class Refusals(ForkedPeers):
    def assert_refused(self, kind, text, use, make=small_net, **named):
        def train():
            net = make()
            optimizer = adam(net)
            with self.ddp(net, 0, optimizer, count=1, **named) as ddp:
                use(ddp, optimizer)
        found, message = self.fork(train).outcome()
        self.assertEqual(found, kind, message)
        self.assertIn(text, message)

    def test_uses(self):
        def step_without_sync(ddp, optimizer):
            with ddp.no_sync():
                loss_of(ddp, 0, 0).backward()
            optimizer.step()

        def unfreeze(ddp, _):
            ddp.module.frozen.requires_grad_(True)
            ddp(batch(0, 0)[0], False).sum().backward()

        def convert(ddp, optimizer):
            ddp.double()(batch(0, 0)[0].double()).sum().backward()
            optimizer.step()

        def train_another_tensor(ddp, optimizer):
            factor = torch.ones((), requires_grad=True)
            optimizer.add_param_group({"params": [factor]})
            (factor * loss_of(ddp, 0, 0)).backward()
            optimizer.step()

        self.assert_refused("UsageError", "were not averaged", step_without_sync)
        self.assert_refused("TensorError", "frozen.0.weight: was frozen", unfreeze, lambda: Branches(0))
        self.assert_refused("TensorError", "is sparse", lambda ddp, _: ddp(torch.tensor([1])).sum().backward(),
                            lambda: nn.Embedding(3, 2, sparse=True))
        self.assert_refused("TensorError" if hasattr(torch.Tensor, "register_post_accumulate_grad_hook")
                            else "UsageError", "convert the module before", convert)
        self.assert_refused("UsageError", "a tensor [] that was no parameter of the module", train_another_tensor)
        self.assert_refused("UsageError", "ModuleList", lambda *_: self.ddp(small_net(), 0, count=1))
        self.assert_refused("UsageError", "SyncBatchNorm needs", None, lambda: nn.SyncBatchNorm(2))
        self.assert_refused("UsageError", "cannot be copied", lambda ddp, _: copy.deepcopy(ddp))
        self.assert_refused("UsageError", "expected a result of checkpoint()", None, checkpoint={"net": 1})

    def test_settings(self):
        diloco = {"algorithm.name": "diloco", "client.local_steps": 8}
        for text, config in [("compression.up = esgd", {"compression.up": "esgd"}),
                             ("privacy.mechanism", {"privacy.mechanism": "gaussian"}),
                             ("algorithm.diloco.fragments", {"algorithm.diloco.fragments": 2}),
                             ("at most 4, the number of", diloco | {"algorithm.diloco.fragments": 5}),
                             ("at most 4, the steps between",
                              diloco | {"algorithm.diloco.fragments": 2, "algorithm.diloco.overlap_steps": 5})]:
            with self.subTest(config):
                self.assert_refused("ConfigError", text, None, config=config)
        net = small_net()
        with self.assertRaisesRegex(gossamer.ConfigError, "only gossamer.torch.DistributedDataParallel"):
            gossamer.torch.data_parallel(net, adam(net), self.address, diloco | {"algorithm.diloco.fragments": 2},
                                         rank=0, world_size=1)

    def test_a_peer_whose_parameters_differ_is_put_out(self):
        def train(rank):
            net = small_net()
            with self.ddp(net, rank, count=3) as ddp:
                for step in range(3):
                    loss_of(ddp, step, rank).backward()
                    net[0].weight.data += 1e-6 * (rank == 1)
                return ddp.members
        peers = [self.fork(train, rank) for rank in range(3)]
        self.assertRegex(peers[1].outcome()[1], "the checksum of the parameters = .*; pass all optimizers")
        self.assertEqual([peers[0].result(), peers[2].result()], [[0, 2], [0, 2]])


if __name__ == "__main__":
    unittest.main()
