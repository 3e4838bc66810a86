"""Steps of gossamer.torch.dp_sgd() without noise against clipping one example at a time: modes, layers and texts."""

import contextlib
import copy
import importlib.util
import pathlib
import re
import unittest
from unittest import mock

import torch
from torch import nn
from torch.nn.functional import cross_entropy
from torch.nn.utils import parameters_to_vector
from torch.utils.checkpoint import checkpoint

import gossamer.torch
from federations import LIMIT_S, Federations
from gossamer.torch import clipping
from simulations import simulate

HAS_FRAMEWORKS = all(map(importlib.util.find_spec, ("opacus", "peft", "transformers")))
if HAS_FRAMEWORKS:
    import opacus
    import transformers
    from opacus.layers import DPGRU, DPLSTM, DPMultiheadAttention


def trained(net):
    return [parameter for parameter in net.parameters() if parameter.requires_grad]


def rows(*shape):
    return list(zip(torch.randn(12, *shape), torch.randint(2, (12,))))


def of_classes(net, row):
    return cross_entropy(net(row[0][None]), row[1][None])


def own(net, row):
    return net(**{name: part[None] for name, part in row.items()}).loss


def gradients(net, data, loss_of):
    return torch.stack([torch.cat([part.flatten() for part in torch.autograd.grad(loss_of(net, row), trained(net))])
                        for row in data]).double()


class Steps(Federations):
    def warnings_of_right_steps(self, net, data, loss_of=of_classes, mode=contextlib.nullcontext, **named):
        """Checks two steps, in which about half of the examples are clipped."""
        class Recorded(torch.optim.SGD):
            def step(self):
                steps.append((copy.deepcopy(net), torch.cat([one.grad.flatten() for one in trained(net)])))
                super().step()

        def train(work):
            work.load(net)
            with mode():
                gossamer.torch.dp_sgd(work, net, Recorded(trained(net), 0.1), data, **named)
            work.submit(net)

        steps, clip = [], gradients(net, data, loss_of).norm(dim=1).median().item()
        with mock.patch.object(gossamer.log, "warn_once") as warn:
            simulate(self.folder, train, {"run.overwrite": True, "run.rounds": 1, "client.local_steps": 2, "privacy": {
                "mechanism": "gaussian", "placement": "example", "clip_norm": clip, "noise_multiplier": 0,
                "sampling_rate": 1, "lot_size": len(data)}}, 1, net)
        self.assertEqual(len(steps), 2)
        for before, step in steps:
            each = gradients(before, data, loss_of)
            expected = (clip / each.norm(dim=1)).clamp(max=1) @ each / len(data)
            self.assertLess(torch.dist(step.double(), expected), 1e-5 * clip)
        return "".join(call.args[0] for call in warn.call_args_list if "DP-SGD" in call.args[0])


class PyTorch(Steps):
    def test_autocast_applies_to_the_forward_pass_alone_and_with_the_current_weights(self):
        def mixed():
            return torch.autocast("cpu", torch.bfloat16)

        self.assertIn("16 bits", self.warnings_of_right_steps(nn.Linear(6, 2), rows(6), mixed()(of_classes), mixed))

    def test_tf32_is_off_during_the_call_only(self):
        """Few CPUs have such products, so this reads the switches."""
        def switches():
            return torch.get_float32_matmul_precision(), torch.backends.cudnn.allow_tf32

        seen = set()
        self.addCleanup(torch.set_float32_matmul_precision, "highest")
        torch.set_float32_matmul_precision("medium")
        self.warnings_of_right_steps(nn.Embedding(2, 2), [(y, y) for _, y in rows(1)],
                                     loss=lambda *given: seen.add(switches()) or cross_entropy(*given))
        self.assertEqual((seen, switches()), ({("highest", False)}, ("medium", True)))

    def test_inference_mode_is_left(self):
        self.warnings_of_right_steps(nn.Linear(6, 2), rows(6), mode=torch.inference_mode)

    def test_a_long_gradient_is_clipped_to_the_norm(self):
        net = nn.Linear(10 ** 6, 1, bias=False)
        example = {0: torch.full((1, 10 ** 6), 0.1)}
        sums = clipping.Clipping(net, [net.weight], lambda batch: net(batch[0]), 1).example_sums(example)
        self.assertAlmostEqual(sums[net.weight].double().norm().item(), 1 - 1e-5, delta=1e-5)

    def test_a_shifted_loss_does_not_count_ignored_targets(self):
        def shifted(logits, labels, reduction="mean"):
            return cross_entropy(logits[:, :-1].transpose(1, 2), labels[:, 1:], reduction=reduction)

        data = [(x, x.masked_fill(torch.arange(6) > 1 + row % 4, -100))
                for row, x in enumerate(torch.randint(5, (9, 6)))]
        self.warnings_of_right_steps(nn.Embedding(5, 5), data,
                                     lambda net, row: shifted(net(row[0][None]), row[1][None]), loss=shifted)


class Around(nn.Module):
    def __init__(self, layer, call):
        super().__init__()
        self.layer, self.call = layer, call

    def forward(self, x):
        return self.call(self.layer, x).flatten(1)


def reentrant(layer, x):
    return checkpoint(layer, x if x.requires_grad else x.detach().requires_grad_(), use_reentrant=True)


def layers(count):
    return nn.ModuleList(nn.Linear(4, 4) for _ in range(count))


class Parameters(Federations):
    CLIP = 0.5
    PRIVACY = {"mechanism": "gaussian", "placement": "example", "clip_norm": CLIP, "noise_multiplier": 0,
               "sampling_rate": 1, "lot_size": 12}

    def private(self, net, optimizer, data, noise=0, rounds=1, mode=contextlib.nullcontext):
        def train(work):
            work.load(net)
            with mode():
                gossamer.torch.dp_sgd(work, net, optimizer, data)
            work.submit(net)

        privacy = self.PRIVACY | {"noise_multiplier": noise, "insecure_seed": 1}
        return simulate(self.folder, train, {"run.overwrite": True, "run.rounds": rounds, "client.local_steps": 2,
                                             "privacy": privacy}, 1, net).model

    def assert_plain(self, net, optimizer_of, data, bad=(), mode=contextlib.nullcontext):
        """Compares two steps with those of backward() and clip_grad_norm_(). All parameters have an old .grad."""
        plain = copy.deepcopy(net)
        optimizer = optimizer_of(plain)
        stepped = optimizer.param_groups[0]["params"]
        for _ in range(2):
            sums = {}
            for x, y in data:
                plain.zero_grad(set_to_none=True)
                with mode():
                    loss = of_classes(plain, (x.detach(), y))
                loss.backward()
                reached = {one: one.grad for one in stepped if one.grad is not None}
                norm = torch.cat([part.to_dense().flatten() for part in reached.values()]).norm().item()
                for one, part in reached.items():
                    part = part * (min(1, self.CLIP / norm) / 12)
                    sums[one] = sums[one] + part if one in sums else part
            for one in stepped:
                one.grad = sums.get(one)
            optimizer.step()
        for one in net.parameters():
            one.grad = torch.ones_like(one)
        before = copy.deepcopy(net)
        after = self.private(net, optimizer_of(net), [*bad, *data], mode=mode)
        self.assertEqual({one.grad for one in net.parameters()}, {None})
        for first, found, right in zip(before.parameters(), after.parameters(), plain.parameters()):
            torch.testing.assert_close(found, right, rtol=0, atol=1e-5 if right in sums else 0)
            self.assertEqual(torch.equal(found, first), right not in sums)
        self.assertNotIn("no gradient", self.logged())

    @staticmethod
    def sgd(net):
        return torch.optim.SGD(net.parameters(), 0.5, momentum=0.9, weight_decay=0.1)

    def test_layers_in_reentrant_checkpoints_train(self):
        for call in (lambda f, x: f[1](reentrant(f[0], x)), lambda f, x: reentrant(f[1], f[0](x)),
                     lambda f, x: reentrant(f[1], reentrant(f[0], x))):
            self.assert_plain(Around(layers(2), call), self.sgd, rows(4))
        self.assertNotIn("splits batches", self.logged())

    def test_a_checkpoint_trains_under_autocast_and_on_data_with_a_graph(self):
        source = torch.randn(12, 4, requires_grad=True)
        self.assert_plain(Around(nn.Linear(4, 4), reentrant), self.sgd, list(zip(source.tanh(), torch.arange(12) % 2)),
                          mode=lambda: torch.autocast("cpu", torch.bfloat16))
        self.assertIsNone(source.grad)

    def test_a_failure_in_the_backward_pass_leaves_no_gradient(self):
        def call(f, x):
            def fail(_):
                if x.max() > 100:
                    raise ValueError(text)

            hidden = f[0](x)
            if hidden.requires_grad:
                hidden.register_hook(fail)
            return scale * reentrant(f[1], hidden)

        text, scale, bad = "odd", torch.ones(1, requires_grad=True), [(torch.full((4,), 200.0), torch.tensor(0))]
        self.assert_plain(net := Around(layers(2), call), self.sgd, rows(4), bad)
        self.assertIn("left out (1), such as example 0: ValueError", self.logged())
        text = "out of memory"
        self.refused(gossamer.ClientError, text, self.private, net, self.sgd(net.layer[0]), bad)
        self.assertEqual([one.grad for one in (scale, *net.parameters())], [None] * 5)

    def test_parameters_that_are_frozen_or_not_the_optimizers_stay_and_take_none_of_the_clip_norm(self):
        for last in (lambda layer, x: layer(x), reentrant):
            net = Around(layers(3).extend([nn.Dropout().eval(), nn.BatchNorm1d(4).eval().requires_grad_(False)]),
                         lambda f, x: last(f[2], f[4](f[3](f[1](f[0](x))))))
            self.assert_plain(net, lambda net: self.sgd(nn.ParameterList([net.layer[1].bias,
                                                                          *net.layer[2:].parameters()])), rows(4))
            self.assertEqual([layer.training for layer in net.layer], [True] * 3 + [False] * 2)

    def test_a_parameter_outside_the_model_stays_and_is_named(self):
        scale = nn.Parameter(torch.ones(1, 1))
        net, scale.grad = Around(nn.Linear(4, 4), lambda f, x: reentrant(lambda x: scale * f(x), x)), torch.ones(1, 1)
        self.private(net, self.sgd(nn.ParameterList([scale, *net.parameters()])), rows(4), noise=1)
        self.assertEqual((scale.item(), scale.grad), (1, None))
        self.assertIn("outside the model, of shapes [[1, 1]]", self.logged())

    def test_sparse_gradients_train_and_noise_reaches_each_row(self):
        data = [(x, x[0] % 2) for x in torch.randint(5, (12, 3))]
        for table in (nn.Embedding, nn.EmbeddingBag):
            for kind in (torch.optim.SGD, torch.optim.Adagrad, torch.optim.SparseAdam):
                net = Around(table(8, 2, sparse=True), lambda f, x: f(x))
                self.assert_plain(net, lambda net: kind(list(net.parameters()), 0.1), data)
                before = net.layer.weight.clone()
                after = self.private(net, kind(list(net.parameters()), 0.1), data, noise=1)
                self.assertTrue((after.layer.weight != before).all())

    def test_parameters_without_a_gradient_get_the_same_step_whatever_the_data_and_are_named_once(self):
        first, steps = Around(layers(3), lambda f, x: f[0](x) + f[1](x).detach()), []
        for data in ([], rows(4)):
            self.assertNotIn("no gradient", self.logged())
            net = copy.deepcopy(first)
            after = self.private(net, self.sgd(net), data, noise=1, rounds=3)
            steps.append(parameters_to_vector(after.layer[1:].parameters()))
        self.assertTrue(torch.equal(*steps))
        self.assertTrue((steps[0] != parameters_to_vector(first.layer[1:].parameters())).all())
        self.assertEqual(re.findall("no gradient for (.*) in the whole round.*freeze", self.logged()),
                         ["layer.1.weight, layer.1.bias, layer.2.weight, layer.2.bias"])

    def test_the_server_does_not_get_the_names_of_parameters_without_a_gradient(self):
        def train(work):
            gossamer.torch.dp_sgd(work, work.load(net), self.sgd(net), rows(4))
            work.submit(net)

        net = Around(layers(2), lambda f, x: f[0](x))
        server = self.serve(copy.deepcopy(net), {"privacy": self.PRIVACY})
        self.site(train, net, examples=12).result(LIMIT_S)
        server.result(LIMIT_S)
        self.assertEqual(self.logged().count("no gradient"), 1)  # the server logs here too
        self.assertFalse([file for file in self.folder.rglob("*.*") if b"no gradient" in file.read_bytes()])


@unittest.skipUnless(HAS_FRAMEWORKS, "opacus, peft or transformers is not installed")
class Frameworks(Steps):
    def test_the_newer_switch_of_precision_is_off_too_and_stays_inherited(self):
        seen, matmul = set(), torch.backends.mkldnn.matmul
        matmul.fp32_precision = "none"
        self.warnings_of_right_steps(nn.Linear(6, 2), rows(6), mode=lambda: torch.backends.flags(fp32_precision="tf32"),
                                     loss=lambda *given: seen.add(matmul.fp32_precision) or cross_entropy(*given))
        self.assertEqual((seen, matmul.fp32_precision), ({"ieee"}, "none"))

    def test_the_layers_of_opacus_and_channels_last_take_one_pass(self):
        for layer, call in (
                (DPLSTM(4, 3, batch_first=True, bidirectional=True), lambda f, x: f(x)[0]),
                (DPGRU(4, 3), lambda f, x: f(x.transpose(0, 1))[0][-1]),
                (DPMultiheadAttention(4, 2, batch_first=True, add_bias_kv=True), lambda f, x: f(x, x, x)[0]),
                (DPMultiheadAttention(4, 2), lambda f, x: f(*[x.transpose(0, 1)] * 3)[0][-1]),
                (nn.Conv2d(2, 2, 2), lambda f, x: f(x.view(-1, 3, 2, 2).permute(0, 3, 1, 2)))):
            self.assertEqual(self.warnings_of_right_steps(Around(layer, call), rows(3, 4)), "", layer)

    def test_the_slow_path_names_its_cause(self):
        net = nn.Sequential(nn.Conv1d(3, 2, 3, padding=1, padding_mode="reflect"), nn.Flatten())
        self.assertRegex(self.warnings_of_right_steps(net, rows(3, 4)), "does not cover Conv1d.*reflect")

    def test_a_decoder_reads_the_labels(self):
        net = transformers.BartForConditionalGeneration(transformers.BartConfig(
            vocab_size=30, d_model=16, encoder_layers=1, decoder_layers=1, encoder_ffn_dim=8, decoder_ffn_dim=8,
            max_position_embeddings=8)).eval()
        data = [{"input_ids": x, "labels": y} for x, y in torch.randint(3, 30, (4, 2, 5))]
        for loss in (lambda logits, labels: cross_entropy(logits.transpose(1, 2), labels, reduction="none"), None):
            self.warnings_of_right_steps(net, data, own, loss=loss)

    def test_gpt2_with_lora_learns_by_the_page_in_batches_of_equal_length(self):
        page = pathlib.Path(__file__).resolve().parents[2] / "docs/private_loops.md"
        linear, with_lora, _ = re.findall(r"(?s)```python\n(.*?)```", page.read_text())
        names = {}
        with contextlib.chdir(self.top):
            exec(linear.partition("\nrun = ")[0], names)
            names["config"]["privacy"]["insecure_seed"] = 1
            exec(with_lora, names)
        net, text = names["run"].model.eval(), names["collate"](names["texts"][0][:1])
        with net.disable_adapter():
            first = net(**text).loss.item()
        self.assertLess(net(**text).loss.item(), first - 0.3)

        def collate(items):
            [(tokens, prompt)] = items
            return {"input_ids": tokens[None], "labels": tokens.index_fill(0, torch.arange(prompt), -100)[None]}

        data = [(torch.randint(16, (5 + row // 5,)), row % 4) for row in range(11)]
        given = net, data, lambda net, row: net(**collate([row])).loss
        self.assertEqual(self.warnings_of_right_steps(*given, collate_fn=collate), "")
        self.refused(gossamer.ClientError, "needs loss='model'", self.warnings_of_right_steps, *given,
                     collate_fn=collate, loss=nn.CrossEntropyLoss())

    def test_opacus_alone_draws_in_secret_unless_it_has_generators(self):
        def draws(name, mode, generator=lambda: None, poisson_sampling=True):
            def train(work):
                net = work.load(nn.Linear(1, 8))
                loader = torch.utils.data.DataLoader(torch.arange(128.)[:, None], 64, generator=generator())
                _, optimizer, *_, loader = opacus.PrivacyEngine().make_private(
                    module=net, optimizer=torch.optim.SGD(net.parameters(), 1), data_loader=loader, noise_multiplier=1,
                    max_grad_norm=1, noise_generator=generator(), poisson_sampling=poisson_sampling,
                    grad_sample_mode=mode)
                lot = next(iter(loader)).tolist()
                for parameter in net.parameters():
                    parameter.summed_grad, parameter.grad = torch.zeros_like(parameter), torch.zeros_like(parameter)
                optimizer.add_noise()
                found.append((lot, net.bias.grad.tolist()))
                net.bias.data -= net.bias.grad
                work.submit(net)

            found = []
            for folder in (name + "1", name + "2"):
                self.assertFalse(simulate(self.top / folder, train, {"run.rounds": 1}, 1, nn.Linear(1, 8)).failures)
            return [first == second for first, second in zip(*found)]

        self.assertEqual(draws("lots", "hooks"), [False, False])
        for mode in ("hooks", "ghost"):
            self.assertEqual(draws(mode, mode, poisson_sampling=False), [True, False])
        self.assertEqual(draws("given", "hooks", torch.Generator), [True, True])


if __name__ == "__main__":
    unittest.main()
