"""The frameworks' models, devices and generators in the workers of simulate(). Each worker imports its framework."""

import importlib.util
import os
import types
import unittest
import unittest.mock

import numpy as np

import gossamer
from federations import Federations
from gossamer import devices, states
from gossamer.simulation import isolation, shipment
from simulations import simulate

try:
    import torch
except ImportError:
    torch = None


def has(package):
    return unittest.skipUnless(importlib.util.find_spec(package), f"{package} is not installed")


def shipped(value):
    descriptor = shipment.pack(value)
    try:
        return shipment.unpack(descriptor)
    finally:
        os.close(descriptor)


@has("torch")
class Modules(Federations):
    def test_no_call_changes_the_mode_that_the_next_one_gets(self):
        net = torch.nn.Sequential(torch.nn.BatchNorm1d(2), torch.nn.BatchNorm1d(2).eval())

        def train_client(work):
            work.load(net)(torch.randn(4, 2))
            work.submit(net.eval())

        def evaluate_client(work):
            work.load(net.eval())
            return {"examples": 1}

        for number, named in enumerate(({"evaluate": lambda model: {"loss": model.train()[1].training}},
                                        {"evaluate": lambda model: {"loss": model.eval().training}},
                                        {"evaluate_client": evaluate_client, "workers": 1})):
            run = simulate(self.top / str(number), train_client, model=net, clients=2, **named)
            self.assertEqual([int(layer.num_batches_tracked) for layer in run.model], [4, 0])
            self.assertEqual([layer.training for layer in net], [True, False])

    def test_frozen_tensors_that_a_client_has_changed_are_restored(self):
        net = torch.nn.Linear(2, 1)
        before = net.bias.requires_grad_(False).clone()

        def train_client(work):
            work.load(net).bias.add_(1)
            work.submit(net)

        self.refused(gossamer.ClientError, "frozen", simulate, self.folder, train_client, model=net)
        self.assertTrue(torch.equal(net.bias, before))

    def test_parametrized_modules(self):
        nn = torch.nn
        net = nn.Sequential(nn.utils.parametrizations.orthogonal(nn.Linear(3, 3)),
                            nn.utils.parametrizations.spectral_norm(nn.GRU(3, 2), "weight_hh_l0")).eval()
        copy, weights = shipped((net, net.state_dict()))
        x = torch.randn(4, 3)
        self.assertTrue(torch.equal(copy(x)[0], net(x)[0]))
        weights["0.parametrizations.weight.original"][1, 0] += 1
        self.assertFalse(torch.equal(copy[0].weight, net[0].weight))

    def test_a_tensor_with_attributes_or_gradients_keeps_its_views(self):
        leaf = torch.zeros(4, requires_grad=True)
        leaf.label = "kept"
        copy, view = shipped((leaf, leaf.detach()[2:]))
        view += 1
        self.assertEqual((copy.tolist(), copy.label, copy.requires_grad), ([0, 0, 1, 1], "kept", True))

    def test_an_optimizer_in_the_state_needs_its_parameters_there(self):
        net = torch.nn.Linear(2, 1)
        optimizer = torch.optim.SGD(net.parameters(), 0.1)
        for kept in (optimizer, [torch.optim.lr_scheduler.StepLR(optimizer, 1)]):
            self.refused(gossamer.UsageError, "keep optimizer.state_dict()", states.dumps, {"kept": kept})
        state = states.loads(states.dumps({"optimizer": optimizer, "personal": net, "own": optimizer.state_dict()}))
        self.assertIs(state["optimizer"].param_groups[0]["params"][0], state["personal"].weight)

    def test_a_state_opens_without_its_device(self):
        with unittest.mock.patch.object(torch.serialization, "location_tag", return_value="cuda:99"):
            data = states.dumps({"momentum": torch.arange(3.0)})
        self.assertIn(b"cuda:99", data)
        self.assertEqual(states.loads(data)["momentum"].numpy().tolist(), [0, 1, 2])

    def test_a_device_that_starts_during_the_run_gets_the_scripts_seed(self):
        seeds = []
        late = types.SimpleNamespace(is_initialized=lambda: False, manual_seed_all=seeds.append)
        torch.manual_seed(17)
        with unittest.mock.patch.object(devices, "of_torch", return_value={"cuda": late}), \
                isolation.preserve_generators():
            torch.manual_seed(5)
        self.assertEqual((seeds, torch.initial_seed()), ([17], 17))


@unittest.skipUnless(torch and hasattr(torch._C, "_acc"), "the stand-in for a GPU needs a current PyTorch")
class Devices(Federations):
    """The stand-in changes PyTorch for its whole process, so each test is a script."""

    def printed(self, text):
        return self.end_of(self.script(f"""
            sys.path.append({os.path.dirname(os.path.abspath(__file__))!r})
            import torch, stand_in_device
            from stand_in_device import DEVICE

            def run(train_client, model, workers, clients=2, **named):
                config = {{"run.rounds": 3, "cohort.fraction": 1}}
                return gossamer.simulate(train_client, model, examples=[1] * clients, config=config, workers=workers,
                                         **named)
        {text}"""))[0].splitlines()

    def test_views_and_dropout_on_a_device(self):
        self.assertEqual(self.printed("""
            net = torch.nn.Linear(16, 1).to(DEVICE)
            weights, shards = net.state_dict(), torch.ones(20, 16).to(DEVICE).chunk(20)

            def train_client(work):
                work.load(weights)
                net.weight.data += torch.nn.functional.dropout(shards[work.client])
                work.submit(weights, metrics={"loss": len({shard.untyped_storage().data_ptr() for shard in shards})})

            before = torch.standin.get_rng_state()
            runs = [run(train_client, weights, workers) for workers in (0, 1)]
            print(runs[0].model_sha256 == runs[1].model_sha256, runs[1].records[0]["train_loss"] == 1)
            print(1 < (runs[1].model["weight"] - weights["weight"]).mean().item() < 5)
            print(torch.equal(before, torch.standin.get_rng_state()))

            net.bias.requires_grad_(False)
            moved = run(lambda work: work.submit(work.load(net)), net, 0, evaluate=lambda net: net.cpu() and {}).model
            print({tensor.device.type for tensor in moved.parameters()})
        """), ["True True", "True", "True", "{'standin'}"])

    def test_a_worker_whose_device_is_broken_is_replaced(self):
        self.assertEqual(self.printed("""
            net = torch.nn.Linear(2, 1).to(DEVICE)

            def train_client(work, breaks=stand_in_device.trigger_assert):
                work.load(net).bias.data += work.client
                if (work.client, work.round) == (1, 3):
                    breaks()
                work.submit(net)
                if (work.client, work.round) == (0, 1) and breaks is stand_in_device.trigger_assert:
                    breaks()

            runs = [run(train_client, net, 1, 6), run(lambda work: train_client(work, sys.exit), net, 0, 6)]
            print([failure[:2] for failure in runs[0].failures], runs[0].model_sha256 == runs[1].model_sha256)
            try:
                run(train_client, net, 0)
            except gossamer.WorkerError as error:
                print(str(error).partition(";")[0])
        """), ["[(1, 3)] True", "client 0, round 1: a device of this process is broken: AcceleratorError: "
                                "device-side assert triggered"])


@has("jax")
class Shardings(Federations):
    def test_shardings_reach_workers_and_stay_in_the_state(self):
        out, _ = self.end_of(self.script("""
            os.environ["XLA_FLAGS"] = "--xla_force_host_platform_device_count=2"
            import jax
            mesh = jax.sharding.Mesh(np.array(jax.devices()), ("rows",))
            initial = {"w": jax.device_put(np.ones(4, np.float32), jax.NamedSharding(mesh, jax.P("rows")))}
            second = jax.device_put(jax.random.key(0), jax.devices()[1])

            def train_client(work):
                params = work.load(initial)
                kept = work.state.setdefault("kept", params)
                work.submit(params, metrics={"model": len(params["w"].devices()), "key": second.devices().pop().id,
                                             "state": kept["w"].sharding.mesh == mesh})

            run = gossamer.simulate(train_client, initial, examples=[1], config={"run.rounds": 2}, workers=1)
            print(sorted(run.records[1]["metrics"].items()))
            open("state", "wb").write(gossamer.states.dumps(initial))
        """))
        self.assertEqual(out, "[('key', 1.0), ('model', 2.0), ('state', 1.0)]\n")
        np.testing.assert_array_equal(states.loads((self.top / "state").read_bytes())["w"], np.ones(4))
        self.assertIn("JAX has no device cpu:1", self.log.text)


@has("flax")
class Nnx(Federations):
    def test_dropout_and_modes_do_not_depend_on_the_workers(self):
        from flax import nnx
        rngs = nnx.Rngs(0)
        net = nnx.Sequential(nnx.Linear(1, 32, rngs=rngs), nnx.Dropout(0.5, rngs=rngs), nnx.Dropout(0.5, rngs=rngs))

        def train_client(work):
            linear, *dropouts = work.load(net).layers
            first, second = (dropout(np.ones(32, np.float32)) for dropout in dropouts)
            linear.bias[...] += first
            net.eval()
            work.submit(net, metrics={"loss": (first != second).any()})

        runs = [simulate(self.top / str(number), train_client, model=net, clients=2, workers=workers)
                for number, workers in enumerate((0, 0, 1))]
        self.assertEqual({run.model_sha256 for run in runs}, {runs[0].model_sha256})
        self.assertEqual([record["train_loss"] for record in runs[0].records], [1] * 4)


@has("keras")
class Keras(Federations):
    def test_objects_that_share_variables_are_refused(self):
        import keras
        encoder = keras.layers.Dense(2)
        model = keras.Sequential([keras.Input((2,)), encoder])
        for part in (encoder, model.weights):
            self.refused(gossamer.UsageError, "share the variable", shipment.pack, (model, part))

    def test_each_call_starts_with_the_same_generators_and_optimizer(self):
        import keras
        model = keras.Sequential([keras.Input((2,)), keras.layers.Dense(16), keras.layers.Dropout(0.5)])
        model.compile("adam", "mse", run_eagerly=True)

        def train_client(work):
            work.load(model).train_on_batch(keras.random.normal((2, 2)), np.ones((2, 16)))
            work.submit(model, metrics={"loss": model.optimizer.iterations.numpy()})

        runs = [simulate(self.top / str(number), train_client, {"run.rounds": 2}, 2, model) for number in range(2)]
        self.assertEqual(runs[0].model_sha256, runs[1].model_sha256)
        self.assertEqual([record["train_loss"] for record in runs[1].records], [1, 1])


if __name__ == "__main__":
    unittest.main()
