#!/usr/bin/python3
"""A run that is resumed with another rate, schedule, batch, round or compressor."""

import contextlib
import json
import math
import pathlib
import re
import shutil
import unittest

import numpy as np
import torch
from torch.nn import functional

from fleets import SMALL, Runs, column_in, model_in, setting_in
from recipes_test import DP_SGD, SYNC_SGD, tensors_in, weights_in
from reused_config_test import write_table

UNEQUAL = "--data.clients 4 --cohort.fraction 1 --data.partition dirichlet --data.alpha 1"
MOMENTUM = "--client.momentum 0.9 --client.optimizer_state keep"
TOP_K = "--compression.up top_k --compression.top_k.density 0.05"
NONE = "--compression.up none"


def changes_in(folder):
    return [tuple(json.loads(line).values()) for line in (folder / "changes.jsonl").read_text().splitlines()]


class Courses(Runs):
    def setUp(self):
        super().setUp()
        self.enterContext(contextlib.chdir(self.top))

    def run_of(self, first, *changes):
        """Returns the folder of a simulation that goes on from its config.ini with each change."""
        folder = self.new_path()
        self.simulate(first, folder)
        for flags in changes:
            self.said = self.go_on(folder, flags)
        return folder

    def go_on(self, folder, flags, code=0):
        return self.finish(self.launch(f"simulate {folder}/config.ini --run.resume {flags}"), code=code)

    def assert_close(self, folder, other):
        np.testing.assert_allclose(weights_in(folder), weights_in(other), atol=2e-6)


class Rates(Courses):
    def test_a_ring_equals_pytorch(self):
        keys = f"{UNEQUAL} {SYNC_SGD} --client.batch_size 0 --client.local_steps 3"
        self.finish(self.launch(f"partition {SMALL} {UNEQUAL} --out examples.safetensors"))
        arrays = tensors_in(self.top / "examples.safetensors")
        x, y = (torch.cat([arrays[f"{k}.{part}"] for k in range(4)]) for part in "xy")
        for flags, kind, settings in (("--client.momentum 0.9", torch.optim.SGD, {"lr": 0.1, "momentum": 0.9}),
                                      ("--client.optimizer adam", torch.optim.Adam, {"lr": 0.002})):
            with self.subTest(flags):
                rate, first = settings["lr"], f"{keys} {flags} --client.lr {settings['lr']}"
                net = tensors_in(self.run_of(f"{first} --run.rounds 0") / "model.safetensors")
                optimizer = kind([tensor.requires_grad_() for tensor in net.values()], **settings)
                for step in range(12):
                    optimizer.param_groups[0]["lr"] = rate if step < 6 else rate / 10
                    optimizer.zero_grad()
                    hidden = functional.linear(x.flatten(1), net["fc1.weight"], net["fc1.bias"]).relu()
                    functional.cross_entropy(functional.linear(hidden, net["fc2.weight"], net["fc2.bias"]),
                                             y).backward()
                    optimizer.step()
                folder = self.run_of(f"{first} --run.rounds 2", f"--run.rounds 4 --client.lr {rate / 10}")
                ours = tensors_in(folder / "model.safetensors")
                self.assertLess(max(float((ours[name] - net[name].detach()).abs().max()) for name in net), 1e-5)

    def test_the_folder_the_log_and_the_curve_have_the_change(self):
        folder = self.run_of(f"{UNEQUAL} --run.rounds 2", "--run.rounds 4 --client.lr 0.01 --server.lr 0.5")
        self.assertEqual(changes_in(folder), [(2, "run.rounds", "2", "4"), (2, "client.lr", "0.1", "0.01"),
                                              (2, "server.lr", "1", "0.5")])
        self.assertEqual(column_in(folder, "learning_rate"), [0.1, 0.1, 0.01, 0.01])
        self.assertIn("from now on, run.rounds = 4 in place of 2, client.lr = 0.01 in place of 0.1", self.said)
        self.finish(self.launch(f"plot {folder} --out curve.svg"))
        self.assertIn("lr = 0.01, ...", (self.top / "curve.svg").read_text())
        again = self.finish(self.launch(f"simulate {folder}/config.ini --run.out {folder} --run.overwrite"))
        self.assertIn("its run has changed its course", again)
        self.assertFalse((folder / "changes.jsonl").exists())

    def test_a_flag_holds_until_another_value_is_given(self):
        file, folder = pathlib.Path("mine.ini"), self.new_path()
        for rounds, line, flags in ((1, 0.1, ""), (2, 0.1, "--client.lr 0.01"), (3, 0.1, ""), (4, 0.05, ""),
                                    (5, 0.1, ""), (6, 0.1, "--client.lr 0.02"), (7, 0.1, "--client.lr 0.1")):
            file.write_text(f"client.lr = {line}\nrun.rounds = {rounds}\n")
            self.simulate(f"{file} {UNEQUAL} --run.resume {flags}", folder)
        config = folder / "config.ini"
        config.write_text(config.read_text().replace("\nlr = 0.1\n", "\nlr = 0.03\n"))
        self.go_on(folder, "--run.rounds 8")
        self.assertEqual(column_in(folder, "learning_rate"), [0.1, 0.01, 0.01, 0.05, 0.1, 0.02, 0.1, 0.03])

    def test_the_flags_of_all_calls_hold_against_an_unchanged_file(self):
        file, folder = pathlib.Path("mine.ini"), self.new_path()
        file.write_text("client.lr = 0.1\nclient.local_steps = 1\nclient.batch_size = 5\nrun.rounds = 9\n")
        for flags in "--client.lr 0.05 --run.rounds 1", "--run.rounds 2 --client.local_epochs 1", "--run.rounds 3", "":
            self.simulate(f"{file} --data.clients 2 --run.resume {flags}", folder)
        config = folder / "config.ini"
        config.write_text(config.read_text().replace("\nlr = 0.05\n", "\nlr = 0.03\n"))
        for rounds in 4, 5:
            self.simulate(f"{file} --data.clients 2 --run.resume --run.rounds {rounds}", folder)
        self.assertEqual(column_in(folder, "learning_rate"), [0.05, 0.05, 0.05, 0.03, 0.03])
        self.assertEqual(column_in(folder, "samples"), [10, 20, 20, 20, 20])

    def test_the_guesses_of_init_may_be_edited(self):
        write_table()
        self.finish(self.launch("init pets.csv --run.rounds 2"))
        file, folder = pathlib.Path("pets.ini"), self.new_path()
        self.finish(self.launch(f"simulate {file} --run.out {folder}"))
        file.write_text(re.sub(r"(?m)^local_epochs = \d+", "local_steps = 3", file.read_text()))
        self.finish(self.launch(f"simulate {file} --run.out {folder} --run.resume --run.rounds 3"))
        self.assertIn((2, "client.local_steps", "0", "3"), changes_in(folder))

    def test_gossip_has_one_compressor(self):
        keys = f"{UNEQUAL} --topology.name gossip"
        folder = self.run_of(f"{keys} {TOP_K} --run.rounds 1", "--run.rounds 2 --compression.down int8")
        self.simulate(f"{keys} --run.resume --run.rounds 3", folder)
        self.assertEqual(setting_in(folder, "compression.down"), "int8")

    def test_more_rounds_stretch_a_cosine_whose_length_nobody_gave(self):
        write_table()
        self.finish(self.launch("init pets.csv --run.rounds 2"))
        for by_config in False, True:
            folder = self.new_path()
            self.finish(self.launch(f"simulate pets.ini --run.out {folder}"))
            start = folder / "config.ini" if by_config else f"pets.ini --run.out {folder}"
            self.finish(self.launch(f"simulate {start} --run.resume --run.rounds 4"))
            rates = column_in(folder, "learning_rate")
            np.testing.assert_allclose(rates[2:], [rates[0] * (1 + math.cos(math.pi * t / 4)) / 2 for t in (2, 3)])
        given = self.run_of("--client.lr_schedule cosine --client.lr_schedule.cosine.rounds 2 --run.rounds 2",
                            "--run.rounds 3")
        self.assertEqual(setting_in(given, "client.lr_schedule.cosine.rounds"), "2")

    def test_nothing_else_is_chosen_anew(self):
        write_table()
        self.finish(self.launch("init pets.csv --run.rounds 2"))
        folder = self.new_path()
        for flags in "", "--run.rounds 3 --client.local_steps 1 --client.lr_schedule constant", "--run.rounds 4":
            self.finish(self.launch(f"simulate pets.ini --run.out {folder} --run.resume {flags}"))
        self.assertEqual({change[1] for change in changes_in(folder)} - {"client.local_epochs"},
                         {"run.rounds", "client.local_steps", "client.lr_schedule"})
        self.assertEqual(setting_in(folder, "client.local_steps"), "1")

    def test_a_damaged_checkpoint_takes_the_change_back_to_the_one_before(self):
        keys = f"{UNEQUAL} {TOP_K} --server.checkpoint_every 2"
        folder = self.run_of(f"{keys} --run.rounds 4", f"--run.rounds 5 {NONE}")
        earlier = self.run_of(f"{keys} --run.rounds 2")
        shutil.rmtree(folder / "checkpoint")
        shutil.copytree(earlier / "checkpoint", folder / "checkpoint")
        self.go_on(folder, "--run.rounds 6")
        self.go_on(earlier, f"--run.rounds 6 {NONE}")
        self.assertEqual(model_in(folder), model_in(earlier))
        self.assertEqual({change[0] for change in changes_in(folder)}, {2})


class Compressors(Courses):
    """What one compressed exchange leaves out, and what it has carried, add up to a plain one."""

    def test_the_residuals_of_a_ring_count_once(self):
        ring = f"{UNEQUAL} --topology.name ring {MOMENTUM}"
        plain = self.run_of(f"{ring} --run.rounds 3")
        for method in (f"{TOP_K} --compression.all_reduce gather", "--compression.up powersgd",
                       "--compression.up one_bit --compression.all_reduce reduce_scatter",
                       "--compression.up adacomp"):
            with self.subTest(method):
                self.assert_close(self.run_of(f"{ring} {method} --run.rounds 1", f"--run.rounds 3 {NONE}"), plain)

    def test_the_residuals_of_gradients_count_once(self):
        ring = f"{UNEQUAL} {SYNC_SGD} --client.momentum 0.9 --client.local_steps 1 --algorithm.sync_sgd.factors never"
        ring += " --client.weight_decay 0.01"
        plain = self.run_of(f"{ring} --run.rounds 3")
        for method in (TOP_K, f"{TOP_K} --compression.all_reduce auto", f"{TOP_K} --compression.all_reduce stripes",
                       "--compression.up int8", "--compression.up dgc --compression.factor_masking off"):
            with self.subTest(method):
                self.assert_close(self.run_of(f"{ring} {method} --run.rounds 1", f"--run.rounds 3 {NONE}"), plain)

    def test_the_residuals_of_clients_count_once(self):
        corrected = "--compression.up dgc --compression.dgc.density 1 --compression.momentum_correction on"
        for keys, method, then in (("", TOP_K, NONE), ("--server.shards 2", "--compression.up one_bit", NONE),
                                   ("--model.personal fc2", "--compression.up auto", "--compression.up fp16"),
                                   ("", corrected.replace("density 1", "density 0.1"), NONE),
                                   ("", TOP_K, f"{corrected} --compression.dgc.warmup_rounds 0")):
            with self.subTest(f"{keys} {method} {then}"):
                keys = f"{UNEQUAL} --compression.min_size 0 {keys} --run.rounds 1"
                changed = self.run_of(f"{keys} {method}", f"--run.rounds 3 --client.lr 1e-20 {then}")
                np.testing.assert_allclose(weights_in(changed), weights_in(self.run_of(keys)), atol=2e-5)
                self.assertNotIn("empty state", self.said)

    def test_a_client_keeps_its_residual_until_its_turn(self):
        keys = f"--data.clients 4 --cohort.size 1 {TOP_K} --run.rounds 4"
        straight = self.run_of(keys, f"--run.rounds 8 {NONE}")
        self.assertEqual(model_in(self.run_of(keys, f"--run.rounds 6 {NONE}", "--run.rounds 8")), model_in(straight))

    def test_ranks_give_the_model_of_a_simulation(self):
        for keys, change in ((f"{TOP_K} --algorithm.name scaffold", "--compression.up eden --client.lr 0.05"),
                             ("", "--compression.up one_bit --client.batch_size 3"),
                             (f"{SYNC_SGD} --client.optimizer adam", "--compression.up dgc --client.batch_size 2"),
                             (f"--topology.name gossip {MOMENTUM} {TOP_K}", "--compression.up eden")):
            with self.subTest(keys):
                first = f"{UNEQUAL} {keys} --run.rounds 2"
                folder = self.new_path()
                said = "".join(self.train(4, f"{flags} --run.resume", folder)
                               for flags in (first, f"{first} {change} --run.rounds 4"))
                self.assertNotIn("empty state", said)
                self.assertEqual(model_in(folder), model_in(self.run_of(first, f"--run.rounds 4 {change}")))


class Refusals(Courses):
    def test_they_name_the_setting_and_leave_the_folder(self):
        for first, change, reason in (
                (DP_SGD, "--client.lr 0.01", "a private run cannot change its course"),
                ("--privacy.secure_aggregation bonawitz", "--client.lr 0.01", "secure_aggregation cannot change"),
                ("--pipeline.stages 2 --topology.name parameter_server", "--compression.up int8",
                 "keep their compressor"),
                ("", "--client.momentum 0.5", "resume it with its own config.ini")):
            with self.subTest(first):
                folder = self.run_of(f"--data.clients 4 --cohort.fraction 1 {first} --run.rounds 2")
                files = {file: file.read_bytes() for file in folder.rglob("*") if file.is_file()}
                said = self.go_on(folder, f"--run.rounds 3 {change}", code=2)
                self.assertIn(reason, said)
                self.assertIn(change.split()[0][2:], said)
                self.assertEqual({file: file.read_bytes() for file in folder.rglob("*") if file.is_file()}, files)

    def test_a_fleet_and_a_finished_run(self):
        folder = self.run_of(f"{UNEQUAL} --run.rounds 2")
        self.assertIn("needs more run.rounds", self.go_on(folder, "--client.lr 0.01", code=2))
        server = self.launch(f"server {folder}/config.ini --run.resume --run.rounds 3 --client.lr 0.01 "
                             f"--server.listen tcp://127.0.0.1:{self.free_port()}")
        self.assertIn("(client.lr = 0.1, not 0.01); a fleet cannot change", self.finish(server, code=2))


if __name__ == "__main__":
    unittest.main()
