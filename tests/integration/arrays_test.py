#!/usr/bin/python3
"""Several inputs and a target that is an array, in a fleet.

    GOSSAMER=PROGRAM /usr/bin/python3 arrays_test.py [unittest's arguments]
"""

import unittest

import numpy
import torch
from torch.jit._script import script

import fleets


class Tagger(torch.nn.Module):
    def __init__(self):
        super().__init__()
        self.embedding, self.fc = torch.nn.Embedding(20, 4), torch.nn.Linear(4, 3)

    def forward(self, ids, padding):
        return self.fc(self.embedding(ids).masked_fill(padding.unsqueeze(2), 0.0))


class SquaredError(torch.nn.Linear):
    @torch.jit.export
    def loss(self, output, target):
        return (output - target).square().mean()


class AbsoluteError(torch.nn.Linear):
    @torch.jit.export
    def loss(self, output, target):
        return (output - target).abs().mean()


class Embedder(torch.nn.Linear):
    """Its output is narrower than the classes, and its loss differentiates."""

    @torch.jit.export
    def loss(self, output, target):
        distances = (output[:, None] - output[None]).square().sum(2)
        slope = torch.autograd.grad([distances.mean()], [output], create_graph=True)[0]
        assert slope is not None
        return torch.where(target[:, None] == target[None], distances, (1 - distances).relu()).mean() + slope.norm()


class Arrays(fleets.Runs):
    def write_site(self, name, ids):
        padding = ids > 15
        numpy.savez(self.top / name, ids_train=ids, padding_train=padding, y_train=numpy.where(padding, -100, ids % 3))

    def test_a_server_without_data_trains_the_simulations_model(self):
        script(Tagger()).save(str(self.top / "net.pt"))
        sites = numpy.random.default_rng(1).integers(20, size=(2, 30, 5))
        for site, ids in enumerate(sites):
            self.write_site(f"site-{site}.npz", ids)
        self.write_site("all.npz", sites.reshape(60, 5))
        numpy.savez(self.top / "all.npz", **numpy.load(self.top / "all.npz"), client_train=numpy.arange(60) // 30)
        module, config = f"--model.file {self.top}/net.pt", self.top / "run.ini"
        self.finish(self.launch(f"init {self.top}/all.npz {module} --data.inputs ids,padding --run.rounds 3 "
                                f"--out {config}"))
        self.finish(self.launch(f"simulate {config} --run.out {self.top}/simulated"))

        address = fleets.address_of(self.free_port())
        server = self.launch(f"server {config} --data.path /nonexistent --server.listen {address} "
                             f"--run.out {self.top}/served")
        clients = [self.launch(f"client --server.connect {address} {module} --data.path {self.top}/site-{site}.npz "
                               f"--client.id {site} --run.out {self.top}/site-{site}") for site in (0, 1)]
        self.finish(server, *clients)
        self.assertEqual(fleets.model_in(self.top / "served"), fleets.model_in(self.top / "simulated"))

        numpy.savez(self.top / "new.npz", ids=sites[0], padding=sites[0] > 15)
        for run in "served", "simulated":
            self.finish(self.launch(f"predict --model {self.top}/{run}/model.pt --input {self.top}/new.npz "
                                    f"--out {self.top}/{run}.npy --probabilities"))
        served = numpy.load(self.top / "served.npy")
        self.assertEqual(served.shape, (30, 5, 3))
        numpy.testing.assert_array_equal(served, numpy.load(self.top / "simulated.npy"))
        said = self.finish(self.launch(f"evaluate --model {self.top}/served/model.pt --data.path {self.top}/all.npz"))
        self.assertIn("test_iou", said)

    def test_a_module_without_a_prediction_trains_and_tests_as_in_pytorch(self):
        net, x, y = Embedder(3, 2), torch.randn(20, 3), torch.arange(20) % 5
        script(net).save(str(self.top / "net.pt"))
        numpy.savez(self.top / "all.npz", x_train=x, y_train=y, x_test=x, y_test=y)
        self.finish(self.launch(f"simulate --data.dataset npy --data.path {self.top}/all.npz --data.clients 1 "
                                f"--run.rounds 1 --model.file {self.top}/net.pt --model.loss module "
                                f"--client.batch_size 0 --run.out {self.top}/run"))
        net.loss(net(x), y).backward()
        torch.optim.SGD(net.parameters(), 0.1).step()
        summary = fleets.summary_in(self.top / "run")
        self.assertEqual((summary["metric"], summary["final_test_accuracy"]), ("loss", None))
        self.assertAlmostEqual(summary["best_metric"], net.loss(net(x), y).item(), 5)

    def test_a_site_with_another_loss_is_refused(self):
        for name, kind in (("squared", SquaredError), ("absolute", AbsoluteError)):
            script(kind(3, 2)).save(str(self.top / f"{name}.pt"))
        x = numpy.random.default_rng(1).normal(size=(20, 3))
        numpy.savez(self.top / "all.npz", x_train=x, y_train=x[:, :2])
        address, data = fleets.address_of(self.free_port()), f"--data.path {self.top}/all.npz"
        server = self.launch(f"server --data.dataset npy {data} --data.target number --data.clients 1 --run.rounds 1 "
                             f"--model.file {self.top}/squared.pt --model.loss module --server.listen {address} "
                             f"--run.out {self.top}/served")
        client = f"client --server.connect {address} {data} --model.file {self.top}"
        self.assertIn("a module with checksum", self.finish(self.launch(f"{client}/absolute.pt"), code=2))
        self.finish(server, self.launch(f"{client}/squared.pt"))


if __name__ == "__main__":
    unittest.main()
