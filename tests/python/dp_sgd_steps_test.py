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

import gossamer.torch
from federations import Federations
from gossamer.torch import clipping
from simulations import simulate

HAS_FRAMEWORKS = all(map(importlib.util.find_spec, ("opacus", "peft", "transformers")))
if HAS_FRAMEWORKS:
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
        sums = clipping.Clipping(net, lambda batch: net(batch[0]), 1).of_example({0: torch.full((1, 10 ** 6), 0.1)})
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


if __name__ == "__main__":
    unittest.main()
