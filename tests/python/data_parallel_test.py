"""gossamer.torch.data_parallel() against one process with the joint batch, and what users' loops contain."""

import collections
import copy
import io
import pickle
import threading
import unittest

import torch
from torch import nn

import gossamer
from gossamer.torch import states
from federations import LIMIT_S
from groups import Groups, backward, batch, joint, small_net, state_of


def momentum(net):
    return torch.optim.SGD(net.parameters(), lr=0.05, momentum=0.9, weight_decay=0.01)


class Branches(nn.Module):
    def __init__(self):
        super().__init__()
        self.frozen, self.sometimes, self.never = small_net(1).requires_grad_(False), small_net(2), small_net(3)
        self.first, self.second = small_net(4), small_net(5)
        self.second[0].weight = self.first[0].weight

    def forward(self, inputs, takes_branch):
        outputs = self.frozen(inputs) + self.first(inputs) + self.second(inputs)
        return outputs + self.sometimes(inputs) if takes_branch else outputs


class Steps(Groups):
    def test_synchronize_between_steps_does_not_replace_the_next_all_reduce(self):
        def train(rank, to_none, resets_first, has_extra):
            net = small_net()
            with self.wrap(net, momentum(net), rank) as optimizer:
                for step in range(3):
                    has_batch = rank == 0 or step != 1
                    if resets_first:
                        net.zero_grad(set_to_none=to_none)
                    if has_batch:
                        inputs, targets = batch(step, rank)
                        nn.functional.mse_loss(net(inputs), targets).backward()
                    optimizer.step(weight=int(has_batch))
                    if not resets_first:
                        net.zero_grad(set_to_none=to_none)
                    if has_extra:
                        optimizer.synchronize()
            return state_of(net)

        expected = self.results(lambda rank: train(rank, True, True, False))
        for to_none, resets_first in (True, True), (True, False), (False, True), (False, False):
            with self.subTest(to_none=to_none, resets_first=resets_first):
                self.assert_same_bits(*expected, *self.results(lambda rank: train(rank, to_none, resets_first, True)))

    def test_equal_to_one_process_with_weights_accumulation_clipping_and_a_schedule(self):
        def train(rank):
            net = small_net(seed=rank)  # all begin with that of rank 0
            with self.wrap(net, momentum(net), rank, 3) as optimizer:
                schedule = torch.optim.lr_scheduler.StepLR(optimizer, 2, 0.5)
                after = []
                for step in range(5):
                    optimizer.zero_grad()
                    for inputs, targets in zip(*(part.chunk(2) for part in batch(step, rank, 2 + 4 * rank))):
                        (nn.functional.mse_loss(net(inputs), targets) / 2).backward()
                    optimizer.synchronize(weight=2 + 4 * rank)
                    self.assertGreater(nn.utils.clip_grad_norm_(net.parameters(), 0.5), 0.5)
                    optimizer.step()
                    schedule.step()
                    after.append(state_of(net))
                self.assertEqual((optimizer.steps, optimizer.peers, optimizer.rank), (5, 3, rank))
            return after

        net = small_net()
        optimizer = momentum(net)
        schedule = torch.optim.lr_scheduler.StepLR(optimizer, 2, 0.5)
        for step, of_peers in enumerate(zip(*self.results(train, 3))):
            backward(net, optimizer, joint(batch(step, rank, 2 + 4 * rank) for rank in range(3)))
            nn.utils.clip_grad_norm_(net.parameters(), 0.5)
            optimizer.step()
            schedule.step()
            self.assert_same_bits(*of_peers)
            self.assert_near(of_peers[0], net.state_dict())

    def test_unused_frozen_and_tied_parameters(self):
        def loss_of(net, step, rank):
            inputs, targets = batch(step, rank)
            return nn.functional.mse_loss(net(inputs, (step, rank) == (1, 1)), targets)

        def train(rank):
            net = Branches()
            with self.wrap(net, momentum(net), rank, config={"topology.name": "all_to_all"}) as optimizer:
                for step in range(3):
                    optimizer.zero_grad(set_to_none=True)
                    optimizer.step(lambda: loss_of(net, step, rank).backward())
                net.frozen.requires_grad_(True)
                self.assertRaisesRegex(gossamer.TensorError, "tensor frozen.*was frozen when", optimizer.step)
            return state_of(net)

        net = Branches()
        optimizer = momentum(net)
        for step in range(3):
            optimizer.zero_grad(set_to_none=True)
            ((loss_of(net, step, 0) + loss_of(net, step, 1)) / 2).backward()
            optimizer.step()
        found = self.results(train)
        self.assert_same_bits(*found)
        self.assert_near(found[0], net.state_dict())
        self.assert_same_bits(found[0]["never.0.weight"], small_net(3)[0].weight.data)  # no weight decay

    def test_buffers_types_and_strides(self):
        mask = torch.tensor([0.1, -torch.inf])

        def train(rank, dtype):
            net = nn.Sequential(nn.BatchNorm1d(16), small_net(rank)).to(dtype)
            net.register_buffer("mask", mask.clone())
            net[1][0].weight.data = net[1][0].weight.data.t().contiguous().t()
            with self.wrap(net, momentum(net), rank) as optimizer:
                for step in range(2):
                    backward(net, optimizer, batch(step, rank))
                    optimizer.step()
            return state_of(net)

        means = [joint([batch(step, 0), batch(step, 1)])[0].mean(0) for step in range(2)]
        single = self.results(lambda rank: train(rank, torch.float32))
        self.assert_near(single[0]["0.running_mean"], 0.09 * means[0] + 0.1 * means[1])
        self.assertEqual(single[0]["0.num_batches_tracked"], 2)
        self.assert_same_bits(single[0]["mask"], mask)
        self.assert_same_bits(*single)
        for dtype, tolerance in (torch.float64, 1e-5), (torch.bfloat16, 0.03):
            found = self.results(lambda rank: train(rank, dtype))
            self.assert_same_bits(*found)
            torch.testing.assert_close(found[0], single[0], rtol=0.01, atol=tolerance, check_dtype=False)

    def test_compressors(self):
        self.assert_compress([{"compression.up": "powersgd"}, {"compression.up": "one_bit"}])

    def test_one_bit_follows_its_definition(self):
        def gradient(step, rank):
            return torch.randn(32, 16, generator=torch.Generator().manual_seed(2 * step + rank))

        def train(rank):
            net, means = nn.Linear(16, 32, bias=False), []
            config = {"compression": {"up": "one_bit", "one_bit.block": 16, "min_size": 64}}
            with self.wrap(net, momentum(net), rank, config=config) as optimizer:
                for step in range(3):
                    net.weight.grad = gradient(step, rank)
                    optimizer.synchronize()
                    means.append(net.weight.grad)
            return means

        def sent(row):
            return torch.where(row < 0, row[row < 0].mean(), row[row >= 0].mean())

        residuals = torch.zeros(2, 32, 16)
        for step, found in enumerate(self.results(train)[0]):
            residuals += torch.stack([gradient(step, rank) for rank in range(2)])
            messages = torch.stack([sent(row) for row in residuals.flatten(0, 1)]).view_as(residuals)
            residuals -= messages
            self.assert_near(found, messages.mean(0))

    def test_one_bit_has_short_blocks_for_gradients(self):
        def train(config):
            net = nn.Linear(256, 4, bias=False)
            config |= {"compression.up": "one_bit", "compression.min_size": 64}
            with self.wrap(net, momentum(net), 0, 1, config) as own:
                net.weight.grad = torch.arange(1.0, 5).view(4, 1).repeat(1, 256)
                own.synchronize()
            return net.weight.grad[:, 0].tolist()

        self.assertEqual(train({}), [1, 2, 3, 4])
        self.assertEqual(train({"compression.one_bit.block": 8192}), [2.5] * 4)

    def test_local_steps_and_resuming(self):
        def train(rank, config, steps, saved=None):
            net = small_net()
            if saved:
                net.load_state_dict(saved[0])
            with self.wrap(net, torch.optim.SGD(net.parameters(), lr=0.05), rank, config=config,
                           state=saved and saved[1]) as optimizer:
                while optimizer.steps < steps:
                    backward(net, optimizer, batch(optimizer.steps, rank))
                    optimizer.step()
                optimizer.synchronize()
            file = io.BytesIO()
            torch.save((net.state_dict(), optimizer.state_dict()), file)
            return torch.load(io.BytesIO(file.getvalue()))

        for name, outer_keys in ("local_sgd", {"lr": 1}), ("diloco", {"lr": 0.7, "momentum": 0.9, "nesterov": True}):
            shared = small_net()
            outer = torch.optim.SGD(shared.parameters(), **outer_keys)
            for steps in (0, 1, 2), (3, 4, 5), (6,):
                nets = [copy.deepcopy(shared) for _ in range(2)]
                for rank, net in enumerate(nets):
                    inner = torch.optim.SGD(net.parameters(), lr=0.05)
                    for step in steps:
                        backward(net, inner, batch(step, rank))
                        inner.step()
                for own, first, second in zip(shared.parameters(), *(net.parameters() for net in nets)):
                    own.grad = (own - (first + second) / 2).detach()
                outer.step()
            config = {"algorithm.name": name, "client.local_steps": 3}
            found = self.results(lambda rank: train(rank, config, 7))
            self.assert_near(found[0][0], shared.state_dict())
            saved = self.results(lambda rank: train(rank, config, 3))[0]
            resumed = self.results(lambda rank: train(rank, config, 7, saved))
            self.assert_same_bits(found[0][0], found[1][0], resumed[0][0], resumed[1][0])

    def test_a_nan_gradient_stays_at_its_peer(self):
        def train(rank, config, has_nan):
            net = small_net()
            with self.wrap(net, momentum(net), rank, config=config) as optimizer:
                if has_nan and rank == 1:
                    backward(net, optimizer, batch(9, rank))
                    net[2].bias.grad[0] = torch.nan
                    self.assertRaisesRegex(gossamer.NumberError, "the gradient of 2.bias has NaN", optimizer.step)
                backward(net, optimizer, batch(0, rank))
                optimizer.step()
            return state_of(net)

        for config in {}, {"algorithm.name": "local_sgd", "client.local_steps": 1}:
            self.assert_same_bits(*self.results(lambda rank: train(rank, config, False)),
                                  *self.results(lambda rank: train(rank, config, True)))


class Members(Groups):
    def test_unequal_numbers_of_batches(self):
        def train(rank):
            net = small_net()
            with self.wrap(net, momentum(net), rank, 3) as optimizer:
                for step in range(1 + rank):
                    backward(net, optimizer, batch(step, rank))
                    optimizer.step()
            return state_of(net)

        net = small_net()
        optimizer = momentum(net)
        for step, found in enumerate(self.results(train, 3)):
            backward(net, optimizer, joint(batch(step, rank) for rank in range(step, 3)))
            optimizer.step()
            self.assert_near(found, net.state_dict())

    def test_a_newcomer_gets_model_optimizer_and_schedule(self):
        def train(rank, config, dies_at=None):
            net = nn.Sequential(nn.BatchNorm1d(16), small_net(seed=rank))
            with self.wrap(net, torch.optim.Adam(net.parameters(), lr=0.01), rank, config=config) as optimizer:
                schedule = torch.optim.lr_scheduler.OneCycleLR(optimizer, 0.01, total_steps=20)
                optimizer.share(schedule)
                first = optimizer.steps
                while optimizer.steps < 6:
                    if optimizer.steps == dies_at:
                        raise KeyboardInterrupt
                    backward(net, optimizer, batch(optimizer.steps, rank))
                    optimizer.step()
                    schedule.step()
            return first, state_of(net), optimizer.param_groups[0]["lr"]

        def with_restart(rank, config):
            if rank == 1:
                self.assertRaises(KeyboardInterrupt, train, rank, config, dies_at=2)
            return train(rank, config)

        # With min_peers = 2 the survivor waits, so the run equals one without a death.
        config = {"topology.min_peers": 2}
        expected = self.results(lambda rank: train(rank, config))
        found = self.results(lambda rank: with_restart(rank, config))
        self.assertEqual([first for first, _, _ in found], [0, 2])
        self.assert_same_bits(expected[0][1:], found[0][1:], found[1][1:])

        config |= {"algorithm.name": "diloco", "client.local_steps": 2, "compression.up": "one_bit"}
        found = self.results(lambda rank: with_restart(rank, config))
        self.assertEqual([first for first, _, _ in found], [0, 3])
        self.assert_same_bits(found[0][1:], found[1][1:])

    def test_a_newcomer_comes_while_the_others_synchronize_between_local_steps(self):
        joined = threading.Barrier(2)

        def train(rank, dies=False):
            net = small_net()
            config = {"algorithm.name": "local_sgd", "client.local_steps": 3, "topology.min_peers": 2}
            with self.wrap(net, torch.optim.SGD(net.parameters(), lr=0.05), rank, config=config) as optimizer:
                if optimizer.steps == 0:
                    joined.wait(LIMIT_S)
                while optimizer.steps < 5:
                    backward(net, optimizer, batch(optimizer.steps, rank))
                    optimizer.step()
                    if dies:
                        raise KeyboardInterrupt
                    if optimizer.steps == 2:
                        optimizer.synchronize()
            return state_of(net)

        def with_restart(rank):
            if rank == 1:
                self.assertRaises(KeyboardInterrupt, train, rank, dies=True)
            return train(rank)

        def after(net, steps, rank):
            net = copy.deepcopy(net)
            optimizer = torch.optim.SGD(net.parameters(), lr=0.05)
            for step in steps:
                backward(net, optimizer, batch(step, rank))
                optimizer.step()
            return net

        first, second = (after(after(small_net(), (0, 1), 0), (2, 3, 4), rank).state_dict() for rank in range(2))
        found = self.results(with_restart)
        self.assert_same_bits(*found)
        self.assert_near(found[0], {name: (first[name] + second[name]) / 2 for name in first})

    def test_a_peer_that_steps_otherwise_is_sent_away(self):
        def train(rank, change):
            net = small_net()
            with self.wrap(net, momentum(net), rank, 3, {"topology.min_peers": 2}) as optimizer:
                for step in range(2):
                    if (step, rank) == (1, 0):
                        change(net, optimizer)
                    backward(net, optimizer, batch(step, rank))
                    optimizer.step()
            return state_of(net)

        net = small_net()
        optimizer = momentum(net)
        for step in range(2):
            backward(net, optimizer, joint(batch(step, rank) for rank in range(step, 3)))
            optimizer.step()
        for change, line in ((lambda net, _: net[0].bias.data.add_(1e-6), "the checksum of the parameters = "),
                             (lambda _, optimizer: optimizer.param_groups[0].update(lr=0.5),
                              r"peer 0: param_groups\[0\]\['lr'\] = 0.5 here, 0.05 at peer 1$")):
            odd, *others = self.futures(lambda rank: train(rank, change), 3)
            self.assertRaisesRegex(gossamer.RunError, line, odd.result)
            self.assert_same_bits(*(other.result() for other in others))
            self.assert_near(others[0].result(), net.state_dict())

    def test_another_model_or_configuration_is_refused(self):
        net, first = small_net(), small_net()
        config = {"server.start_clients": 1}
        self.enterContext(self.wrap(first, momentum(first), 0, config=config))
        wide, frozen = nn.Sequential(nn.Linear(16, 33), nn.Tanh(), nn.Linear(33, 1)), small_net()
        frozen[2].bias.requires_grad_(False)
        for other, make, keys, line in (
                (wide, momentum, {}, r"tensor 0.bias = parameter F32 \[33\] here, parameter F32 \[32\] at peer 0"),
                (frozen, momentum, {}, r"the checksum of the frozen tensors = .* here, missing at peer 0"),
                (net, lambda net: torch.optim.Adam(net.parameters()), {}, "the optimizer = Adam here, SGD at peer 0"),
                (net, momentum, {"compression.up": "int8"}, "compression.up = int8 here, none at peer 0")):
            with self.assertRaisesRegex(gossamer.ConfigError, line):
                self.wrap(other, make(other), 1, config=[config, keys])

    def test_keys(self):
        gossamer.keygen(self.top / "keys", 2)
        config = {"security": {"key_file": self.top / "keys/secret", "clients": self.top / "keys/clients",
                               "server_key": self.top / "keys/server.pub"}}

        def train(rank):
            net = small_net(rank)
            with self.wrap(net, momentum(net), rank, config=config) as optimizer:
                backward(net, optimizer, batch(0, rank))
                optimizer.step()
            return state_of(net)

        self.assert_same_bits(*self.results(train))


class Refusals(Groups):
    def test_configurations(self):
        net = small_net()
        for config, line in (({"privacy.placement": "client"}, "privacy.placement = client: not used"),
                             ({"algorithm.name": "fedavg"}, "use algorithm.name = sync_sgd, local_sgd or diloco"),
                             ({"client.local_steps": 5}, "client.local_steps = 5: .* use local_sgd or diloco"),
                             ({"compression.up": "auto"}, "use compression.up = none, fp16"),
                             ({"compression.top_k.density": 0.5}, "compression.top_k.density"),
                             ({"topology.name": "gossip"}, "use topology.name = ring or all_to_all"),
                             ({"topology.min_peers": 3}, "expected at most data.clients = 2")):
            with self.assertRaisesRegex(gossamer.ConfigError, line):
                self.wrap(net, momentum(net), 0, config=config)
        self.assertRaisesRegex(gossamer.ConfigError, "client.id = 2: expected 0 to 1", self.wrap, net, momentum(net), 2)
        with self.assertRaisesRegex(gossamer.RunError, "only 1 of data.clients = 2|no message from a rendezvous"):
            self.wrap(net, momentum(net), 0, config={"client.server_timeout_s": 0.05})
        for self.address in "127.0.0.1:5555", "ipc:///tmp/x", "tcp://127.0.0.1:*":
            self.assertRaisesRegex(gossamer.ConfigError, "expected tcp://HOST:PORT", self.wrap, net, momentum(net), 0)

    def test_calls(self):
        net = nn.Sequential(nn.Embedding(4, 16, sparse=True), small_net())
        for optimizer, line in ((torch.optim.LBFGS(net.parameters()), "LBFGS"),
                                (momentum(small_net()), "not the module's")):
            self.assertRaisesRegex(gossamer.UsageError, line, self.wrap, net, optimizer, 0, 1)
        with self.wrap(net, torch.optim.SGD(net.parameters(), lr=0.1), 0, 1) as optimizer:
            self.assertRaisesRegex(gossamer.UsageError, "weight = -1", optimizer.step, weight=-1)
            self.assertRaisesRegex(gossamer.UsageError, "as `state`", optimizer.load_state_dict, optimizer.state_dict())
            self.assertRaisesRegex(gossamer.UsageError, "are fixed", optimizer.add_param_group, {"params": []})
            self.assertRaisesRegex(gossamer.UsageError, "state_dict", copy.deepcopy, optimizer)
            optimizer.step()
            self.assertRaisesRegex(gossamer.UsageError, "before the loop", optimizer.share, net)
            net(torch.tensor([1])).sum().backward()
            self.assertRaisesRegex(gossamer.TensorError, "the gradient of 0.weight is sparse", optimizer.step)
        self.assertRaisesRegex(gossamer.UsageError, "closed", optimizer.step)
        self.assertEqual(optimizer.state_dict()["data_parallel"]["steps"], 1)

    def test_a_state_has_data_and_no_code(self):
        state = {0: torch.tensor(1.5, dtype=torch.bfloat16), "steps": collections.Counter([3]), "rule": print}
        found = states.fill_omitted_values(states.loads(states.dumps(state)), {"rule": len})
        self.assertEqual(found, state | {"rule": len})
        code = pickle.dumps(print)
        for data, line in ((len(code).to_bytes(8, "little") + code, "names builtins.print"),
                           (states.dumps(torch.ones(3))[:-1], "another length"), (b"", "invalid state")):
            self.assertRaisesRegex(gossamer.RunError, line, states.loads, data)

    def test_a_state_keeps_types_strides_and_devices(self):
        def passed(state, own=None):
            return states.fill_omitted_values(states.loads(states.dumps(state)), own)

        plain = torch.arange(120.0).view(2, 3, 4, 5)
        last = plain.contiguous(memory_format=torch.channels_last)
        for tensor in (last, plain.permute(2, 0, 3, 1), plain > 7, plain.long() + 2**60, plain.half(), plain[:0],
                       (plain * 1j).conj()):
            torch.testing.assert_close(passed(tensor), tensor, rtol=0, atol=0, check_stride=tensor.numel() > 0)
        for tensor in plain[:, 1, ::2], plain[0, 0, :1, 3], plain[0, 0, 0].expand(2, 5):
            self.assertTrue(passed(tensor).equal(tensor))
        torch.testing.assert_close(passed([plain], [last * 0]), [last], check_stride=True)
        found = passed({"mean": plain, "count": plain}, {"mean": plain.to("meta")})
        self.assertEqual([tensor.device.type for tensor in found.values()], ["meta", "cpu"])


if __name__ == "__main__":
    unittest.main()
