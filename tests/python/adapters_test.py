"""Names, roles and copies of PyTorch's modules, and lists of arrays."""

import functools
import subprocess
import sys
import types
import unittest

import numpy as np

import gossamer
from federations import LIMIT_S, Federations
from gossamer import adapters, states
from simulations import simulate

try:
    import torch
except ImportError:
    torch = None


def roles_of(model):
    return {spec.name: spec.role for spec in adapters.describe(model).specs}


def filled(model, value, layout=None):
    return adapters.write(model, layout or adapters.describe(model), lambda hosts: [one.fill(value) for one in hosts])


class Lists(Federations):
    def test_a_list_needs_no_jax(self):
        start = [np.zeros((2, 2), np.float32), np.ones(3), np.int64(4)]
        server = self.serve(start, roles={"1": "frozen"})
        for work in self.join(start, roles={"1": "frozen"}):
            first, second, third = work.load(start)
            work.submit((first + 2, second, third + 1), examples=1)
        found = server.result(LIMIT_S).model
        self.assertEqual([one.tolist() for one in found], [[[4, 4], [4, 4]], [1, 1, 1], 6])
        self.assertFalse(start[0].any())

    def test_no_framework_is_imported(self):
        code = ("import sys, numpy; from gossamer import adapters; adapters.describe([numpy.ones(1)]); "
                "sys.exit(len({'torch', 'jax', 'keras', 'flax', 'sklearn'} & set(sys.modules)))")
        subprocess.run([sys.executable, "-c", code], check=True)


@unittest.skipIf(torch is None, "PyTorch is not installed")
class Modules(Federations):
    def test_a_copy_shares_no_frozen_tensor(self):
        for wrap in (lambda layer: layer, torch.nn.utils.weight_norm):
            net = torch.nn.Sequential(torch.nn.Linear(2, 2).requires_grad_(False), wrap(torch.nn.Linear(2, 2)))
            before = net[0].weight.clone()
            other = adapters.copied(net, adapters.describe(net))
            self.assertTrue(torch.equal(other[0].weight, before))
            other[0].weight += 1
            self.assertTrue(torch.equal(net[0].weight, before))

    def test_a_copy_computes_with_its_own_weights(self):
        net, x, calls = torch.nn.Linear(1, 1), torch.ones(1), []
        inner, layers = net.forward, [net]
        net.register_forward_hook(lambda _, __, out: calls.append(1) or out + layers[0].bias)
        net.activation = torch.nn.functional.relu
        for net.forward in (types.MethodType(lambda _, x: inner(x), net), torch.no_grad()(inner),
                            functools.partial(lambda _, x: inner(x), 0), lambda x, own=inner: own(x),
                            eval("lambda x: inner(x)", {"inner": inner})):
            other = filled(adapters.copied(filled(net, 1), adapters.describe(net)), 2)
            self.assertEqual((net(x).item(), other(x).item()), (3, 6))
            self.assertIs(other.activation, net.activation)
        self.assertEqual(len(calls), 10)

    def test_a_copied_state_dict_with_ties(self):
        net = torch.nn.Sequential(torch.nn.Linear(1, 1), torch.nn.Linear(1, 1))
        net[1].weight = net[0].weight

        def train(work):
            state = work.load({name: torch.zeros_like(one) for name, one in net.state_dict().items()})
            work.submit({name: one + 1 for name, one in state.items()}, examples=1)
        server = self.serve(filled(net, 1))
        self.site(train, net).result(LIMIT_S)
        self.assertEqual(server.result(LIMIT_S).model[1].weight.item(), 3)
        self.refused(gossamer.TensorError, "1.weight: tied to 0.weight in the run, and different", adapters.read,
                     net.state_dict() | {"1.weight": torch.zeros(1, 1)}, adapters.describe(net))

    def test_adapters_that_a_trainer_has_added_get_advice(self):
        net = torch.nn.Linear(1, 1)
        layout, net.lora_A = adapters.describe(net), torch.nn.Linear(1, 1)
        self.refused(gossamer.TensorError, "get_peft_model() before the run", adapters.read, net, layout)

    def test_a_state_has_only_the_values_of_a_view(self):
        stack = torch.rand(200, 200)
        views = {"row": stack[3], "column": stack[:, 5], "parameter": torch.nn.Parameter(stack[7])}
        self.assertLess(len(data := states.dumps(views)), 5000)
        for name, found in states.loads(data).items():
            self.assertEqual((found.tolist(), found.requires_grad), (views[name].tolist(), name == "parameter"))

    def test_attributes_that_reach_the_next_client_are_named(self):
        def built():
            net = torch.nn.Sequential(torch.nn.utils.weight_norm(torch.nn.Linear(2, 2)), torch.nn.BatchNorm1d(2),
                                      torch.nn.GRU(2, 2))
            net.register_buffer("seen", torch.zeros(1), persistent=False)
            net.graph, net.steps, net.links = None, 0, torch.eye(2).to_sparse()
            return net

        def train(model_of, work):
            net = work.load(model_of(work.client))
            net(torch.randn(3, 2))
            net.graph, net.steps = net.graph or (torch.rand(2), None), net.steps + 1
            net.seen += 1
            work.submit(filled(net, work.round))

        gossamer.log.warn_once.cache_clear()
        nets = [built() for _ in range(4)]
        for number, model_of in enumerate((lambda _: built(), nets.__getitem__, lambda _, one=built(): one)):
            self.assertNotIn("to the next", self.logged())
            simulate(self.top / str(number), functools.partial(train, model_of), {"run.rounds": 2},
                     model=built().state_dict())
        self.assertEqual(self.logged().count("to the next"), 1)
        self.assertIn("WARNING Sequential passes graph, seen, steps from one client to the next", self.log.text)

    def test_no_gradient_or_mode_reaches_the_next_client(self):
        nets, found = [torch.nn.Linear(1, 1)], set()

        def train(work):
            net = work.load(nets[0])
            found.add((net.training, net.bias.grad))
            net.bias.sum().backward()
            work.submit(net)

        simulate(self.folder, train, model=torch.nn.Linear(1, 1),
                 evaluate_client=lambda work: {"examples": 1, "loss": work.load(nets[0]).eval().bias})
        self.assertEqual(found, {(True, None)})

    def test_names_that_state_dict_rewrites(self):
        def by_hook():
            def rename(module, state, prefix, metadata):
                for name in [name for name in state if name.startswith(f"{prefix}inner.")]:
                    state[name.replace("inner.", "")] = state.pop(name)
            wrapper = torch.nn.ModuleDict({"inner": torch.nn.Linear(2, 2)})
            wrapper._register_state_dict_hook(rename)
            return torch.nn.Sequential(wrapper)

        class ByOverride(torch.nn.ModuleDict):
            def state_dict(self):
                return self["inner"].state_dict(prefix="0.")

        for net in (by_hook(), torch.nn.DataParallel(by_hook()), ByOverride({"inner": torch.nn.Linear(2, 2)})):
            self.assertEqual(roles_of(net), {"0.weight": "parameter", "0.bias": "parameter"})
            self.assertEqual([one.sum().item() for one in filled(net, 3).parameters()], [12, 6])
        self.assertNotIn("state_dict()", self.logged())

    def test_extra_state(self):
        class Scaled(torch.nn.Linear):
            scale = 1.0

            def get_extra_state(self):
                return torch.tensor(self.scale)

            def set_extra_state(self, state):
                self.scale = state.item()

        def train(work):
            net = work.load(torch.nn.Sequential(Scaled(1, 1)))
            net[0].scale *= 2 + 2 * work.client
            work.submit(net, examples=1)
        server = self.serve(torch.nn.Sequential(Scaled(1, 1)), clients=2)
        sites = [self.site(train) for _ in range(2)]
        self.assertEqual(server.result(LIMIT_S).model[0].scale, 9)
        self.assertEqual([site.result(LIMIT_S)["0._extra_state"] for site in sites], [9, 9])

    def test_other_extra_state_is_named(self):
        class Noted(torch.nn.Linear):
            def get_extra_state(self):
                return {"version": 2}
        self.assertEqual(list(roles_of(torch.nn.Sequential(Noted(1, 1)))), ["0.weight", "0.bias"])
        self.assertIn("WARNING state_dict() has 0._extra_state, which the run", self.logged())

    def test_a_wrappers_state_dict(self):
        net = torch.nn.Linear(1, 1)
        filled(torch.nn.DataParallel(net).state_dict(), 5, adapters.describe(net))
        self.assertEqual(net.bias.item(), 5)
        self.assertEqual(filled(net, 6, adapters.describe(torch.nn.DataParallel(net).state_dict())).bias.item(), 6)
        self.refused(gossamer.TensorError, "tensor module.bias: not in the run's model", adapters.read,
                     {**net.state_dict(), "module.bias": torch.ones(1)}, adapters.describe(net))

    def test_a_mask_is_frozen(self):
        net = torch.nn.Linear(1, 1)
        torch.nn.init.constant_(net.bias, 0.5)  # for a random bias b, b + (2 - b) may round away from 2
        net.register_buffer("mask", torch.full((3, 3), -torch.inf).triu(1))
        server = self.serve(net, rounds=1)
        self.site(lambda work: work.submit(filled(work.load(net), 2), examples=1), net).result(LIMIT_S)
        self.assertEqual((server.result(LIMIT_S).model.bias.item(), net.mask[1].tolist()), (2, [0, 0, -torch.inf]))

    def test_other_infinities_get_advice(self):
        net = torch.nn.Linear(1, 1)
        net.register_buffer("highest", torch.tensor(-torch.inf))
        self.refused(gossamer.NumberError, "let an observer see one batch first", self.serve, net)

    def test_the_advice_on_unfreezing_works(self):
        net = torch.nn.Linear(1, 1)
        net.bias.requires_grad_(False)
        frozen, advised = adapters.describe(net), adapters.describe(net, {"bias": "parameter"})
        net.bias.requires_grad_(True)
        self.refused(gossamer.TensorError, "roles={'bias': 'parameter'}", adapters.read, net, frozen)
        self.assertEqual(filled(net, 7, advised).bias.item(), 7)


if __name__ == "__main__":
    unittest.main()
