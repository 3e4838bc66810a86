"""Momentum, Adam, clipping and schedules with every topology and sync mode; jobs that stop, stall or lose ranks."""
import json
import math
import os
import pathlib
import re
import shlex
import shutil
import signal
import unittest

import numpy as np
import torch
from cluster_test import Jobs, mpirun, rounds_in
from fleets import PROGRAM, Started, column_in, model_in, setting_in
from torch import nn

ADAM = "--client.optimizer adam --client.lr 0.01"
KEEP = "--client.optimizer_state keep"
SYNC_SGD = "--topology.name ring --algorithm.name sync_sgd"
DP_SGD = ("--privacy.mechanism gaussian --privacy.placement example --privacy.clip_norm 1 "
          "--privacy.noise_multiplier 0.5 --privacy.insecure_seed 1")
PEERS = [f"--topology.name {name} {mode}" for name in ("ring", "gossip")
         for mode in ("", "--sync.backup_workers 1", "--sync.mode ssp")] + ["--topology.name gossip --sync.mode async"]
SERVERS = ["--cohort.size 3", "--cohort.size 2 --sync.backup_workers 1", "--sync.mode ssp",
           "--cohort.size 3 --sync.mode async", "--cohort.size 3 --sync.mode buffered --sync.buffer 2"]


def weights_in(folder):
    content = (folder / "model.safetensors").read_bytes()
    return np.frombuffer(content, "f4", offset=8 + int.from_bytes(content[:8], "little"))


def tensors_in(file):
    data = file.read_bytes()
    start = 8 + int.from_bytes(data[:8], "little")
    header = json.loads(data[8:start])
    header.pop("__metadata__", None)
    return {name: torch.tensor(np.frombuffer(data[start:][slice(*entry["data_offsets"])],
                                             {"F32": "f4", "I64": "i8"}[entry["dtype"]]).reshape(entry["shape"]))
            for name, entry in header.items()}


def checkpoints_in(folder):
    return sorted(int(file.stem[6:]) for file in folder.glob("checkpoint/round-??????.ckpt"))


class Recipes(Jobs):
    def run_of(self, *parts):
        """Returns the folder of a simulation that is resumed with each further part's flags."""
        folder = self.new_path()
        self.said = "".join(self.simulate(f"{flags} --run.resume", folder) for flags in parts)
        return folder

    def warnings_of(self, flags):
        return "".join(re.findall(r"gossamer: warning.*", self.finish(self.start("simulate", f"--dry-run {flags}"))))

    def on_rows(self, count, features, flags, *parts):
        """The same for rows in a file, which do not depend on the number of clients."""
        rng = np.random.default_rng(1)
        x, y = rng.normal(size=(count, features)).astype("f4"), np.arange(count) % 3
        np.savez(self.top / "rows.npz", x_train=x, y_train=y, x_test=x, y_test=y)
        folder = self.new_path()
        for part in parts or [""]:
            self.finish(self.launch(f"simulate --data.path {self.top}/rows.npz {flags} {part} --run.out {folder} "
                                    "--run.resume"))
        return folder


class KeptOptimizers(Recipes):
    def test_count_and_are_restored_in_every_cell(self):
        for number, pair in enumerate(PEERS + SERVERS):
            method = ("one_bit", "dgc", "terngrad")[number % 3]
            flags = f"--data.clients 3 {pair} {ADAM} --compression.up {method} {DP_SGD * (number % 2)} --run.rounds"
            with self.subTest(flags):
                whole = self.uninterrupted(f"{KEEP} {flags} 6")
                self.assertNotEqual(whole, self.uninterrupted(f"--client.optimizer_state reset {flags} 6"))
                resumed = self.run_of(f"{KEEP} {flags} 3", f"{KEEP} {flags} 6")
                self.assertEqual(rounds_in(resumed), 6)
                if "sync.mode" not in pair:
                    self.assertEqual(model_in(resumed), whole)

    def test_make_equal_peers_one_process_also_after_resuming(self):
        flags = f"--model.name logistic {ADAM} --client.batch_size 0"
        alone = weights_in(self.on_rows(12, 6, f"{flags} --data.clients 1 --client.local_steps 8 --run.rounds 1"))
        gossip = "--topology.name gossip --compression.up one_bit --topology.gossip.trains_from own"
        for pair in ("--topology.name ring --compression.up fp16 --compression.error_feedback on",
                     gossip, f"{gossip} --sync.mode ssp --sync.staleness 0",
                     "--topology.name gossip --topology.gossip.method gaia --topology.gossip.significance 0"):
            with self.subTest(pair):
                peers = self.on_rows(12, 6, f"{flags} --data.clients 2 --data.shared_fraction 1 {pair} "
                                            "--compression.min_size 1", "--run.rounds 4", "--run.rounds 8")
                np.testing.assert_allclose(weights_in(peers), alone, atol=1e-4)

    def test_of_a_ring_under_ssp_are_saved_as_after_the_checkpoints_round(self):
        flags = f"--data.clients 2 --topology.name ring --sync.mode ssp {ADAM} {KEEP} --server.checkpoint_every 3"
        ahead = self.run_of(f"{flags} --run.rounds 6")
        (ahead / "checkpoint" / "round-000006.ckpt").unlink()
        (ahead / "summary.json").unlink()
        self.simulate(f"{flags} --run.rounds 6 --run.resume", ahead)
        self.assertEqual(model_in(ahead), model_in(self.run_of(f"{flags} --run.rounds 3", f"{flags} --run.rounds 6")))

    def test_are_the_default_of_peers_with_one_step(self):
        flags = "--data.clients 2 --client.local_steps 1 --client.momentum 0.9 --run.rounds 1"
        noisy_updates = DP_SGD.replace("example", "client")
        for more, state, warns in (("--topology.name gossip --sync.mode ssp", "keep", False),
                                   (f"--topology.name ring {DP_SGD}", "keep", False),
                                   ("--topology.name ring --client.optimizer_state reset", "reset", False),
                                   ("--topology.name ring --client.local_steps 2", "reset", False),
                                   (f"--topology.name ring {noisy_updates}", "reset", True),
                                   ("--cohort.size 2", "reset", True)):
            with self.subTest(more):
                self.assertEqual(setting_in(self.run_of(f"{flags} {more}"), "client.optimizer_state"), state)
                self.assertEqual("client.optimizer_state: not set" in self.said, warns)
        refusal = self.finish(self.start("simulate", f"{flags} --topology.name ring {noisy_updates} {KEEP}"), code=2)
        self.assertIn("without noise", refusal)

    def test_are_no_default_on_top_of_a_compressors_momentum(self):
        flags = "--data.clients 2 --topology.name ring --client.local_steps 1 --compression.up dgc --run.rounds 4"
        for given in "momentum 0.9", "nesterov false", "momentum_correction on", "momentum_correction auto":
            with self.subTest(given):
                both = f"{flags} --client.momentum 0.9 --compression.{given}"
                self.assertEqual(setting_in(self.run_of(both), "client.optimizer_state"), "reset")
                self.assertIn("client.momentum = 0.9: not used", self.said)
                self.assertIn("overshoots", self.warnings_of(f"{both} {KEEP}"))


class Gpt(nn.Module):
    def __init__(self, tokens=23, length=8, width=16):
        super().__init__()
        self.embedding, self.position = nn.Embedding(tokens, width), nn.Parameter(0.1 * torch.randn(length, width))
        self.blocks = nn.ModuleList(Block(width) for _ in range(2))
        self.norm, self.head = nn.LayerNorm(width), nn.Linear(width, tokens)

    def forward(self, ids):
        x = self.embedding(ids) + self.position
        for block in self.blocks:
            x = block(x)
        return self.head(self.norm(x))


class Block(nn.Module):
    def __init__(self, width):
        super().__init__()
        # A bias of the keys has no gradient but rounding errors, which Adam would turn into steps.
        self.qkv = nn.Sequential(nn.LayerNorm(width), nn.Linear(width, 3 * width, bias=False))
        self.out = nn.Linear(width, width)
        self.mlp = nn.Sequential(nn.LayerNorm(width), nn.Linear(width, 64), nn.GELU(), nn.Linear(64, width))

    def forward(self, x):
        q, k, v = self.qkv(x).reshape(x.size(0), x.size(1), 3, 2, -1).permute(2, 0, 3, 1, 4).unbind()
        scores = q @ k.transpose(2, 3) / math.sqrt(q.size(3))
        attention = scores.masked_fill(torch.ones_like(scores).triu(1) > 0, -1e9).softmax(3)
        x = x + self.out((attention @ v).transpose(1, 2).flatten(2))
        return x + self.mlp(x)


class SynchronousSgd(Recipes):
    def test_a_gpt_on_two_ranks_equals_pytorch(self):
        net, text = Gpt(), torch.randint(23, (15, 9))
        x, y = text[:, :-1], text[:, 1:]
        np.savez(self.top / "text.npz", x_train=x, y_train=y, x_test=x, y_test=y)
        torch.jit._script.script(net).save(self.top / "gpt.pt")
        self.finish(self.launch(
            f"train {SYNC_SGD} --data.path {self.top}/text.npz --data.target classes --data.classes 23 --model.file "
            f"{self.top}/gpt.pt --client.optimizer adamw --client.lr 0.01 --client.weight_decay 0.1 --run.rounds 10 "
            "--client.clip_gradients 0.3 --client.warmup_rounds 2 --client.lr_schedule cosine --client.local_epochs 1 "
            f"--client.batch_size 8 --algorithm.sync_sgd.bucket_kb 1 --run.out {self.top}/run", mpirun(2)))
        optimizer = torch.optim.AdamW(net.parameters(), weight_decay=0.1)
        for share in [1 / 3, 2 / 3] + [(1 + math.cos(math.pi * step / 8)) / 2 for step in range(8)]:
            optimizer.param_groups[0]["lr"] = 0.01 * share
            optimizer.zero_grad()
            nn.functional.cross_entropy(net(x).flatten(0, 1), y.flatten()).backward()
            self.assertGreater(nn.utils.clip_grad_norm_(net.parameters(), 0.3), 0.3)
            optimizer.step()
        ours = torch.jit._serialization.load(self.top / "run" / "model.pt").state_dict()
        gap = max((ours[name] - value).abs().max().item() for name, value in net.state_dict().items())
        print(f"largest difference to PyTorch: {gap:.1e}")
        self.assertLess(gap, 1e-4)

    def test_clips_the_mean_of_layers_that_could_travel_as_factors(self):
        flags = "--model.name mlp --client.clip_gradients 0.1 --client.local_steps 4 --run.rounds 1"
        alone = self.on_rows(8, 200, f"{flags} --data.clients 1 --client.batch_size 8")
        ring = self.on_rows(8, 200, f"{flags} {SYNC_SGD} --data.clients 2 --client.batch_size 4")
        np.testing.assert_allclose(weights_in(ring), weights_in(alone), atol=1e-6)

    def test_an_epoch_has_each_example_once(self):
        flags = f"--model.name logistic {SYNC_SGD} --data.clients 3 --client.batch_size 4 --run.rounds 2"
        for more, samples in (("--client.local_epochs 1", 97), ("--client.local_epochs 1 --client.local_steps 2", 24),
                              ("--client.local_epochs 3 --data.partition quantity_skew", 291)):
            self.assertEqual(column_in(self.on_rows(97, 6, f"{flags} {more}"), "samples"), [samples] * 2)

    def test_resumes_on_other_numbers_of_peers_with_optimizer_and_schedule(self):
        # Each step has all rows. With these batches each peer keeps the moments of some of a layer's rows.
        flags = (f"--model.name mlp {SYNC_SGD} --client.momentum 0.9 --client.batch_size 12 --client.local_steps 1 "
                 "--client.lr 0.02 --client.lr_schedule cosine --client.lr_schedule.cosine.rounds 8")
        whole = weights_in(self.on_rows(12, 200, flags, "--data.clients 3 --run.rounds 8"))
        parts = [f"--data.clients {peers} --run.rounds {rounds}" for peers, rounds in ((3, 2), (2, 4), (4, 6), (1, 8))]
        for more in "", "--compression.up fp16 --compression.error_feedback on", "--algorithm.name local_sgd":
            with self.subTest(more):
                np.testing.assert_allclose(weights_in(self.on_rows(12, 200, f"{flags} {more}", *parts)), whole,
                                           atol=1e-4)

    def test_a_job_resumes_on_the_ranks_that_it_has(self):
        folder = self.run_of(f"{SYNC_SGD} {ADAM} --compression.up one_bit --data.clients 3 --run.rounds 2")
        self.finish(self.launch(f"train {folder}/config.ini --run.resume --run.rounds 4", mpirun(2)))
        self.assertEqual(column_in(folder, "clients"), [3, 3, 2, 2])

    def test_other_runs_keep_their_number_and_name_a_model_that_exists(self):
        for flags in f"--topology.name ring {DP_SGD}", "--topology.name gossip":
            folder = self.run_of(f"{flags} --data.clients 3 --run.rounds 1")
            for final in folder.glob("model.*"):
                final.unlink()
            again = self.start("simulate", f"{flags} --data.clients 2 --run.resume --run.out {folder}")
            self.assertIn(f"model.initial = {folder}/best_model.pt", self.finish(again, code=2))


class Defaults(Recipes):
    def test_a_default_that_was_given_in_vain_is_named(self):
        for flags, given in ((f"{SYNC_SGD} --client.local_steps 2", "client.local_epochs 1"),
                             ("--algorithm.name local_sgd", "client.local_epochs 1"),
                             ("--topology.name gossip", "topology.gossip.consensus_step 0.1"),
                             ("--topology.name ring --compression.up one_bit", "compression.momentum 0.9"),
                             ("--cohort.size 2", "cohort.fraction 0.1"), ("--algorithm.name lbfgs", "client.lr 0.1")):
            with self.subTest(given):
                flags += " --data.clients 3 --run.rounds 1"
                self.assertEqual(self.warnings_of(flags), "")
                stored = self.run_of(f"{flags} --{given}") / "config.ini"
                self.assertIn(given.replace(" ", " = "), self.said)
                self.assertIn(given.split()[0], self.warnings_of(stored))
                stored.write_text(re.sub(r"(?m)^#.*\n", "", stored.read_text()))  # as an older version wrote it
                self.assertEqual(self.warnings_of(stored), "")
                self.assertIn(given.split()[0], self.warnings_of(f"{stored} --{given}"))

    def test_a_setting_without_effect_is_named(self):
        for flags, given in ((SYNC_SGD, "compression.error_feedback on"),
                             (SYNC_SGD, "compression.momentum_correction on"),
                             (f"{SYNC_SGD} --compression.up one_bit", "compression.local_clip 0.01"),
                             ("--topology.name gossip --compression.up one_bit", "compression.momentum 0.5")):
            with self.subTest(given):
                flags += " --data.clients 3 --run.rounds 2"
                self.assertEqual(model_in(self.run_of(f"{flags} --{given}")), self.uninterrupted(flags))
                self.assertIn(given.replace(" ", " = ") + ": not used", self.said)

    def test_a_recipe_that_learns_poorly_warns_until_it_is_mended(self):
        for flags, warning, remedy in (
                ("--cohort.size 3 --compression.up dgc --compression.dgc.density 0.001", "too low for",
                 "--run.rounds 1000"),
                (f"--topology.name ring {ADAM} --client.batch_size 512", "only one step", KEEP),
                (f"{SYNC_SGD} --client.warmup_rounds 9", "before client.lr is reached", "--run.rounds 10")):
            with self.subTest(flags):
                flags += " --data.clients 3 --run.rounds 5"
                self.assertIn(warning, self.warnings_of(flags))
                self.assertEqual(self.warnings_of(f"{flags} {remedy}"), "")

    def test_a_resumed_run_keeps_those_of_its_start(self):
        for flags, key, former, now in (
                ("--topology.name gossip --compression.up one_bit", "topology.gossip.consensus_step", "0.1", "0.7"),
                ("--topology.name gossip --compression.up top_k --compression.top_k.density 0.01",
                 "topology.gossip.consensus_step", "0.1", "0.05"),
                (f"--topology.name ring --client.local_steps 1 {ADAM}", "client.optimizer_state", "reset", "keep"),
                (f"{SYNC_SGD} --client.local_epochs 1", "client.local_steps", "10", "0"),
                ("--cohort.size 3 --compression.up dgc", "compression.dgc.density", "0.001", "0.25"),
                ("--topology.name ring --compression.up dgc", "compression.all_reduce", "auto", "fitted"),
                (f"{SYNC_SGD} --compression.up one_bit", "compression.all_reduce", "auto", "fitted"),
                (f"{SYNC_SGD} {ADAM} --compression.up one_bit", "compression.one_bit.block", "8192", "256"),
                (f"{SERVERS[-1]} {ADAM} {KEEP}", "server.lr", "1", "0.6666667"),
                ("--sync.mode ssp --server.optimizer momentum", "server.lr", "1", "0.1"),
                ("--sync.mode async --sync.correction mixing", "sync.staleness_weight", "constant", "polynomial"),
                ("--cohort.size 2 --sync.mode async --server.optimizer momentum", "server.lr", "0.5", "0.05"),
                ("--cohort.size 2 --sync.mode buffered --sync.buffer 1 --server.optimizer adam", "server.lr", "0.03",
                 "0.005"),
                ("--server.optimizer momentum", "server.lr", "1", "0.2"),
                ("--compression.up top_k", "compression.top_k.density", "0.01", "0.25"),
                ("--compression.up int8 --algorithm.name sync_sgd", "compression.error_feedback", "auto", "on"),
                ("--algorithm.name fednova", "algorithm.fednova.effective_steps", "mean", "harmonic"),
                (f"--algorithm.name feddyn {ADAM}", "algorithm.feddyn.alpha", "0.1", "0.5"),
                ("--algorithm.name diloco --client.batch_size 100", "client.local_steps", "12", "10"),
                (f"--cohort.size 3 --compression.up dgc --client.local_steps 1 {ADAM} {KEEP}",
                 "compression.momentum_correction", "auto", "off")):
            with self.subTest(flags):
                flags += " --data.clients 3"
                self.assertEqual(setting_in(self.run_of(f"{flags} --run.rounds 1"), key), now)
                given = f"{flags} --{key} {former} --run.rounds"
                # Under ssp nobody runs ahead of the last round, so an extended run is not an uninterrupted one.
                if "--sync.mode ssp" in flags:
                    whole = model_in(self.run_of(f"{given} 2", f"{given} 4"))
                else:
                    whole = self.uninterrupted(f"{given} 4")
                begun = self.run_of(f"{given} 2")
                for words in flags, begun / "config.ini":
                    copy = shutil.copytree(begun, self.new_path())
                    said = self.simulate(f"{words} --run.rounds 4 --run.resume", copy)
                    self.assertEqual(model_in(copy), whole)
                    self.assertNotIn(f"warning: {key}", said)

    def test_asynchronous_peers_follow_the_rounds_of_the_run(self):
        # Half of the peers need some 27 rounds of the run for their first six.
        (self.top / "speeds.csv").write_text("800\n100\n")
        flags = (f"--topology.name gossip --sync.mode async --data.clients 4 --devices.trace {self.top}/speeds.csv "
                 "--network.latency_ms 0 --network.up_mbps 1e5 --network.down_mbps 1e5 --client.lr_schedule step "
                 "--client.lr_schedule.step.rounds 6 --client.lr_schedule.step.factor 1e-12 "
                 "--topology.gossip.probability 1e-9 --run.eval_every 1 --run.rounds 24")
        losses = column_in(self.run_of(flags), "test_loss")
        self.assertGreater(abs(losses[5] - losses[4]), 1e-5)
        self.assertAlmostEqual(losses[-1], losses[11], 6)


class Stops(Recipes):
    def test_a_signal_saves_the_last_round_and_says_how_to_resume(self):
        for more in "--compression.up one_bit", f"--sync.mode async {ADAM} {KEEP}", f"--pipeline.stages 2 {ADAM}":
            with self.subTest(more):
                flags, folder = f"--data.clients 3 --cohort.size 3 {more}", pathlib.Path(f"{self.new_path()}'s")
                job = self.start("simulate", f"{flags} -v --run.rounds 999999 --server.checkpoint_every 999999 "
                                             f"--run.out {folder}")
                self.wait_until(lambda: rounds_in(folder) >= 3, job)
                job.process.terminate()
                said, rounds = self.finish(job), rounds_in(folder)
                self.assertEqual(checkpoints_in(folder), [rounds])
                self.assertIn(f"stopped: {rounds} of 999999 rounds", said)
                words = shlex.split(re.search("(?m)^resume: gossamer (.*)", said)[1])
                self.finish(Started([PROGRAM, *words, "--run.rounds", str(rounds + 2)], self.new_path()))
                self.assertEqual(model_in(folder), self.uninterrupted(f"{flags} --run.rounds {rounds + 2}"))

    def test_nothing_is_saved_if_checkpoints_are_off(self):
        folder = self.new_path()
        job = self.start("simulate", f"-v --run.rounds 999999 --server.checkpoint_every 0 --run.out {folder}")
        self.wait_until(lambda: rounds_in(folder) >= 1, job)
        job.process.terminate()
        self.assertIn("resume: not possible", self.finish(job))
        self.assertEqual(checkpoints_in(folder), [])

    def test_a_job_with_long_rounds_saves_between_those_of_its_schedule(self):
        common = f"--data.clients 2 --cohort.size 2 {ADAM} {KEEP} --compression.up one_bit --run.rounds 4"
        cases = [("", ""), ("", f"--client.state_dir {self.top}/states"), ("--topology.name ring", ""),
                 ("--topology.name gossip", ""), ("", "--server.checkpoint_every 10")]
        jobs = [(flags, more, self.new_path()) for flags, more in cases]
        self.finish(*[self.start("train", f"{common} {flags} {more} --network.emulated_latency_ms 1100 --run.out {out}",
                                 (*mpirun(2), "--mca", "orte_tmpdir_base", f"{out}.mpi"))
                      for flags, more, out in jobs])
        for flags, more, folder in jobs:
            with self.subTest(flags + more):
                whole = self.uninterrupted(f"{common} {flags}")
                self.assertEqual(model_in(folder), whole)
                self.assertEqual(len(checkpoints_in(folder)), 1 if "every" in more else 2)
                (folder / "checkpoint" / "round-000004.ckpt").unlink()
                self.assertNotIn("changes the result", self.train(2, f"{common} {flags} {more} --run.resume", folder))
                self.assertEqual(model_in(folder), whole)

    def test_a_job_that_has_the_time_saves_at_its_signal(self):
        flags = "--data.clients 3 --cohort.size 3 --compression.up one_bit"
        job, folder, pids = self.pause(2, f"{flags} --server.checkpoint_every 999999")
        os.kill(pids[2], signal.SIGCONT)
        os.kill(pids[0], signal.SIGTERM)
        self.assertIn(f"resume: mpirun -n 3 gossamer train {folder}/config.ini --run.resume", self.finish(job))
        rounds = rounds_in(folder)
        said = self.finish(self.launch(f"simulate {folder}/config.ini --run.resume --run.rounds {rounds + 1}"))
        self.assertIn(f"checkpoint of round {rounds}", said)
        self.assertEqual(model_in(folder), self.uninterrupted(f"{flags} --run.rounds {rounds + 1}"))

    def test_the_clients_of_a_stalled_rank_are_not_drawn_until_it_answers(self):
        for mode in "--sync.mode async", f"--sync.backup_workers 1 {ADAM} {KEEP} --server.checkpoint_every 1":
            with self.subTest(mode):
                job, folder, pids = self.pause(2, f"--data.clients 12 --cohort.size 2 {mode}")
                self.wait_until(lambda: "rank 2 is stalled" in job.said(), job)
                goal = rounds_in(folder) + 100
                self.wait_until(lambda: rounds_in(folder) >= goal, job)
                os.kill(pids[2], signal.SIGCONT)
                self.wait_until(lambda: "rank 2 answers again" in job.said(), job)
                os.kill(pids[0], signal.SIGTERM)
                self.finish(job)


if __name__ == "__main__":
    unittest.main()
