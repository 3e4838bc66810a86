"""PyTorch's modules and state_dicts."""

import unittest
import warnings

import numpy as np

import gossamer
from federations import LIMIT_S, Federations
from gossamer import adapters

try:
    import torch
except ImportError:
    torch = None


def mixed_net():
    """Has each kind of tensor."""
    torch.manual_seed(0)
    net = torch.nn.ModuleDict({
        "embed": torch.nn.Embedding(4, 3), "head": torch.nn.Linear(3, 4), "norm": torch.nn.BatchNorm1d(3),
        "conv": torch.nn.Conv2d(2, 2, 2).to(memory_format=torch.channels_last),
        "brain": torch.nn.Linear(2, 2).bfloat16(), "base": torch.nn.Linear(2, 2).requires_grad_(False)})
    net["head"].weight = net["embed"].weight
    net.register_buffer("cache", torch.zeros(1), persistent=False)
    with torch.no_grad():
        for tensor in net.parameters():
            tensor.copy_(torch.randint(-8, 8, tensor.shape))  # sums are exact in every type
    return net


def add(net, amount):
    with torch.no_grad():
        for tensor in (*(one for one in net.parameters() if one.requires_grad), *net["norm"].buffers()):
            tensor += amount
    return net


@unittest.skipIf(torch is None, "PyTorch is not installed")
class Modules(Federations):
    def assert_equal_nets(self, found, expected):
        torch.testing.assert_close(found.state_dict(), expected.state_dict(), rtol=0, atol=0)

    def test_names_and_roles(self):
        net = mixed_net()
        roles = {spec.name: spec.role for spec in adapters.describe(net).specs}
        self.assertEqual(list(roles), [name for name in net.state_dict() if name != "head.weight"])
        self.assertEqual({name: role for name, role in roles.items() if role != "parameter"}, {
            "norm.running_mean": "buffer", "norm.running_var": "buffer", "norm.num_batches_tracked": "buffer",
            "base.weight": "frozen", "base.bias": "frozen"})
        self.assertEqual(adapters.describe(net.state_dict(), {"base.*": "frozen"}).specs, adapters.describe(net).specs)

    def test_data_parallel_keeps_the_names(self):
        net = mixed_net()
        specs = adapters.describe(net).specs
        net["head"] = torch.nn.DataParallel(net["head"])
        self.assertEqual(adapters.describe(torch.nn.DataParallel(net)).specs, specs)

    @unittest.skipUnless(hasattr(torch, "compile"), "torch.compile needs PyTorch 2")
    def test_a_compiled_module_keeps_its_names_and_sees_the_loaded_model(self):
        net = torch.nn.Linear(2, 1)
        compiled, layout = torch.compile(net, backend="eager"), adapters.describe(net)
        compiled(torch.ones(2))
        adapters.write(compiled, layout, lambda hosts: [host.fill(2) for host in hosts])
        self.assertEqual(compiled(torch.ones(2)).item(), 6)

    def test_a_module_and_a_state_dict_share_a_run(self):
        served, first, second = mixed_net(), add(mixed_net(), 9), mixed_net()
        self.assertFalse(first["conv"].weight.is_contiguous())
        server = self.serve(served, clients=2, evaluate=lambda net: {"loss": net["head"].bias.sum()})

        def with_state_dict(work):
            work.load(second.state_dict())
            work.submit(add(second, 5).state_dict(), examples=1)
        sites = [self.site(lambda work: work.submit(add(work.load(first), 1), examples=3), first),
                 self.site(with_state_dict, second.state_dict(), roles={"base.*": "frozen"})]
        run = server.result(LIMIT_S)
        self.assertIs(sites[0].result(LIMIT_S), first)
        sites[1].result(LIMIT_S)
        for net in (served, first, second):
            self.assert_equal_nets(net, add(mixed_net(), 4))
        self.assertIs(first["head"].weight, first["embed"].weight)
        self.assertEqual(run.records[-1]["test_loss"], served["head"].bias.sum().item())

    def test_arrays_of_a_module(self):
        server = self.serve(mixed_net(), rounds=1)
        for work in self.join(mixed_net()):
            arrays = work.arrays()
            self.assertNotIn("base.weight", arrays)
            np.testing.assert_array_equal(arrays["brain.bias"], mixed_net()["brain"].bias.detach().float())
            self.refused(gossamer.TensorError, "trained here, frozen in the run", work.submit,
                         mixed_net().requires_grad_(True), 1)
            work.submit({name: array + array.dtype.type(1) for name, array in arrays.items()}, examples=1)
        self.assert_equal_nets(server.result(LIMIT_S).model, add(mixed_net(), 1))

    def test_tensors_of_another_device_are_copied(self):
        class Remote(torch.Tensor):
            """Like a GPU's tensor, it has no NumPy view."""
            is_cpu = False

            def cpu(self):
                return self.as_subclass(torch.Tensor).clone()

            def numpy(self):
                raise TypeError("not in the host's memory")

        model = {"w": torch.zeros(2, 3).t().as_subclass(Remote), "b": torch.zeros(()).bfloat16().as_subclass(Remote)}
        w, layout = model["w"], adapters.describe(model)
        values = [np.arange(6, dtype=np.float32).reshape(3, 2), np.array(0x4040, np.uint16)]
        adapters.write(model, layout, lambda hosts: [np.copyto(*pair) for pair in zip(hosts, values)])
        self.assertEqual((w.cpu().tolist(), model["b"].cpu().item()), (values[0].tolist(), 3))
        self.assertEqual([host.tobytes() for host in adapters.read(model, layout)], [one.tobytes() for one in values])

    def test_tensors_without_values_are_refused(self):
        self.enterContext(warnings.catch_warnings(action="ignore"))  # of lazy modules
        for line, model in [("meta", torch.nn.Linear(2, 2, device="meta")), ("lazy", torch.nn.LazyLinear(2)),
                            ("sparse", {"w": torch.eye(2).to_sparse()}), ("complex", {"w": torch.eye(2) * 1j})]:
            self.refused(gossamer.TensorError, line, adapters.describe, model)

    def test_a_loader_with_forked_workers(self):
        x = torch.randn(16, 2, generator=torch.Generator().manual_seed(0))
        loader = torch.utils.data.DataLoader(torch.utils.data.TensorDataset(x, x.sum(1, keepdim=True)), batch_size=8,
                                             num_workers=1, multiprocessing_context="fork")

        def train(net, loader, lr):
            optimizer = torch.optim.SGD(net.parameters(), lr=lr)
            for features, target in loader:
                optimizer.zero_grad()
                loss = torch.nn.functional.mse_loss(net(features), target)
                loss.backward()
                optimizer.step()
            return loss

        alone, served, net = (torch.nn.Linear(2, 1) for _ in range(3))
        served.load_state_dict(alone.state_dict())
        server = self.serve(served, {"client.lr": 0.1})
        for work in self.join(net):
            work.load(net)
            loss = train(net, loader, lr=work.lr)
            work.submit(net, examples=len(loader.dataset), metrics={"loss": loss})
        losses = [train(alone, loader, 0.1).item() for _ in range(2)]
        torch.testing.assert_close(net.state_dict(), alone.state_dict(), rtol=0, atol=1e-6)
        np.testing.assert_allclose([line["train_loss"] for line in server.result(LIMIT_S).records], losses, rtol=1e-4)


if __name__ == "__main__":
    unittest.main()
