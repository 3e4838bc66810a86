"""gossamer.torch.dp_sgd(): its inputs, its refusals and its page. tests/oracles/neighbours/loops.py has its sums."""

import contextlib
import copy
import pathlib
import re
import unittest
from unittest import mock

import torch
from torch import nn
from torch.utils.data import DataLoader, Subset, TensorDataset

import gossamer.torch
from federations import Federations
from gossamer.torch import clipping
from simulations import simulate

X = torch.randn(40, 6, generator=torch.Generator().manual_seed(0))
Y = (X.sum(1) > 0).long()
PRIVACY = {"mechanism": "gaussian", "placement": "example", "clip_norm": 1, "noise_multiplier": 1,
           "sampling_rate": 0.8, "lot_size": 30, "insecure_seed": 1}


class DpSgd(Federations):
    def trained(self, first, data=(X, Y), config=None, after=lambda work, net: None, **named):
        def train(work):
            net = work.load(copy.deepcopy(first))
            gossamer.torch.dp_sgd(work, net, torch.optim.Adam(net.parameters()), data, **named)
            after(work, net)
            work.submit(net)

        keys = {"privacy": PRIVACY, "run.overwrite": True, "run.rounds": 2}
        return nn.utils.parameters_to_vector(simulate(self.folder, train, [keys, config], 1, first).model.parameters())

    def test_each_form_of_data_gives_one_model(self):
        net = nn.Sequential(nn.Linear(6, 8), nn.Dropout(), nn.Linear(8, 2))
        expected = self.trained(net)
        self.assertTrue((expected != nn.utils.parameters_to_vector(net.parameters())).all())
        for data in ((X.numpy(), Y.numpy()), Subset(TensorDataset(X, Y), range(40)),
                     [{"input": x.tolist(), "label": int(y)} for x, y in zip(X, Y)]):
            torch.testing.assert_close(self.trained(net, data), expected)

    def test_one_pass_clips_each_example_as_autograd_does(self):
        """The rule for linear layers is ours, so this needs no Opacus."""
        def losses_of(batch):
            return nn.functional.cross_entropy(net(batch["x"]), batch["y"], reduction="none")

        flat = nn.utils.parameters_to_vector
        net, batch = nn.Sequential(nn.Linear(6, 8), nn.Tanh(), nn.Linear(8, 2, bias=False)), {"x": X, "y": Y}
        rows = torch.stack([flat(torch.autograd.grad(loss, net.parameters(), retain_graph=True))
                            for loss in losses_of(batch)])
        norms = rows.norm(dim=1)
        clip_norm = norms.median().item()
        with mock.patch.object(clipping, "_opacus_rules", lambda: {nn.Linear: None}):
            sums = clipping.Clipping(net, net.parameters(), losses_of, clip_norm).batch_sums(batch)
            with self.assertRaisesRegex(clipping.NoBatchesError, "mixes examples"):
                clipping.Clipping(net, net.parameters(), lambda rows: losses_of(rows).cumsum(0), 1).batch_sums(batch)
        torch.testing.assert_close(flat(map(sums.get, net.parameters())), (clip_norm / norms).clamp(max=1) @ rows,
                                   rtol=0, atol=1e-4)

    def test_what_would_break_the_guarantee_is_refused(self):
        for line, net, data in (
                ("batch norm mixes", nn.Sequential(nn.Linear(6, 2), nn.BatchNorm1d(2)), (X, Y)),
                ("0.running_mean: the forward pass changes it",
                 nn.Sequential(nn.InstanceNorm1d(1, track_running_stats=True), nn.Flatten(), nn.Linear(6, 2)),
                 (X[:, None], Y)),
                ("weight: the forward pass changes it", nn.Embedding(2, 2, max_norm=0.1), (Y, Y)),
                ("loader.dataset", nn.Linear(6, 2), DataLoader(TensorDataset(X, Y)))):
            self.refused(gossamer.ClientError, line, self.trained, net, data)

    def test_a_bad_example_is_left_out_and_a_bad_loop_is_an_error(self):
        self.trained(nn.Linear(6, 2), (X, Y.index_fill(0, torch.tensor(3), 9)), {"privacy.sampling_rate": 1})
        self.assertIn("left out (1), such as example 3: IndexError", self.logged())
        self.refused(gossamer.ClientError, "shapes cannot be multiplied", self.trained, nn.Linear(5, 2))

    def test_the_default_loss_is_only_for_classes_and_ignored_targets_do_not_count(self):
        self.refused(gossamer.ClientError, "give loss=", self.trained, nn.Linear(6, 1), (X, Y[:, None].float()))
        net, padded = nn.Conv1d(2, 2, 1), torch.stack([Y, -100 * Y, -100 + 0 * Y], 1)
        torch.testing.assert_close(*(self.trained(net, (X.view(40, 2, 3), padded), loss=loss) for loss in (
            nn.CrossEntropyLoss(), lambda out, y: nn.functional.cross_entropy(out, y))))

    def test_an_unknown_loss_a_missing_one_and_several_rows_of_one_example_are_refused(self):
        net = nn.Linear(6, 2)
        self.refused(gossamer.ClientError, "a function or 'model'", self.trained, net, loss="own")
        self.refused(gossamer.ClientError, "no loss", self.trained, net, [{"input": x} for x in X], loss="model")
        self.refused(gossamer.ClientError, "one row", self.trained, net, collate_fn=lambda _: (X[:2], Y[:2]))

    def test_lack_of_memory_is_not_put_down_to_an_example(self):
        self.refused(gossamer.ClientError, "memory", self.trained, nn.Linear(6, 2), (X[:5], Y[:5]),
                     loss=lambda *_: torch.empty(2 ** 58))

    def test_pruned_weights_stay_zero_in_the_steps(self):
        pruned = []
        self.trained(nn.Linear(6, 80), config={"pruning.method": "magnitude", "run.rounds": 6},
                     after=lambda work, net: pruned.extend(net.weight.detach().numpy()[~work.mask["weight"]]
                                                           if work.mask else []))
        self.assertEqual(set(pruned), {0})

    def test_the_linear_examples_of_the_page_learn_at_their_epsilon(self):
        page = pathlib.Path(__file__).resolve().parents[2] / "docs/private_loops.md"
        with_torch, _, with_numpy = re.findall(r"(?s)```python\n(.*?)```", page.read_text())
        names = {}
        for block, accuracy in ((with_torch, "run.model(x).argmax(2) == y"),
                                (with_numpy, "(x @ torch.tensor(run.model['w']) > 0) == y")):
            with contextlib.chdir(self.top):
                exec(block, names)
            self.assertGreater(eval(accuracy, names).float().mean(), 0.9)
            self.assertAlmostEqual(names["run"].summary["epsilon"], 3, delta=0.01)


if __name__ == "__main__":
    unittest.main()
