"""Each method weighs by examples as a loop by hand does, and its defaults fit clients of unequal size."""
import contextlib
import heapq
import pathlib
import re
import unittest

import numpy as np
from exact_regression_test import coefficients_in
from fleets import Runs, address_of, column_in, model_in, setting_in

FEATURES, CLASSES, RATE = 4, 3, 0.1
SIZES = (1, 7, 61, 23, 4)
LOGISTIC = "--data.path sites --data.test_path test.csv --model.name logistic --run.threads 1"
FULL_BATCHES = "--client.batch_size 0 --client.local_steps 3"
TIME_BY_EXAMPLES = "--devices.speed 3 --network.latency_ms 0.5 --network.up_mbps 1e6 --network.down_mbps 1e6"


def write_table(path, x, y):
    np.savetxt(path, np.column_stack([x, y]), "%.9g", ",", header="p,q,r,s,label", comments="")


def gradient(w, x, y):
    logits = x @ w[:-CLASSES].reshape(CLASSES, FEATURES).T + w[-CLASSES:]
    errors = np.exp(logits) / np.exp(logits).sum(axis=1, keepdims=True) - np.eye(CLASSES)[y]
    return np.concatenate([(errors.T @ x).ravel(), errors.sum(axis=0)]) / len(y)


def update(w, site, correction=0):
    local = w
    for _ in range(3):
        local = local - RATE * (gradient(local, *site) + correction)
    return local - w


class Sites(Runs):
    def setUp(self):
        super().setUp()
        self.enterContext(contextlib.chdir(self.top))

    def write_sites(self, sizes=SIZES, alike=False, units=1):
        """With `alike`, each site repeats one row, so that the order of its examples does not matter."""
        draw = np.random.default_rng(1)
        pathlib.Path("sites").mkdir()
        self.sites = []
        for number, size in enumerate(sizes):
            y = np.full(size, number % CLASSES) if alike else (number + (draw.random(size) < 0.3)) % CLASSES
            x = (np.eye(FEATURES)[y] * 2 + draw.normal(size=(1 if alike else size, FEATURES)).round(2)) * units
            write_table(f"sites/{number:02}.csv", x, y)
            self.sites.append((x, y))
        self.pooled = tuple(map(np.concatenate, zip(*self.sites)))
        write_table("test.csv", *self.pooled)
        self.sizes = np.array(sizes, float)

    def run_of(self, *parts, start=LOGISTIC):
        """Each further part resumes the run."""
        folder = self.new_path()
        self.said = "".join(self.finish(self.launch(f"simulate {start} {flags} --run.resume --run.out {folder}"))
                            for flags in parts)
        return folder

    def initial(self):
        return coefficients_in(self.run_of("--run.rounds 0")).astype(float)

    def assert_ends_at(self, flags, rounds, expected):
        """Also if the run is resumed after its first round."""
        whole = self.run_of(f"{flags} --run.rounds {rounds}")
        np.testing.assert_allclose(coefficients_in(whole), expected, atol=1e-5, rtol=0)
        resumed = self.run_of(f"{flags} --run.rounds 1", f"{flags} --run.rounds {rounds}")
        self.assertEqual(model_in(resumed), model_in(whole))


class ByHand(Sites):
    def test_sync_sgd_steps_by_the_gradient_of_all_examples(self):
        self.write_sites((10, 80, 30), alike=True)
        w = self.initial()
        for _ in range(20):
            w = w - RATE * gradient(w, *self.pooled)
        self.assert_ends_at("--algorithm.name sync_sgd --client.batch_size 4 --client.local_epochs 1", 2, w)
        self.assert_ends_at("--algorithm.name sync_sgd --client.batch_size 4 --client.local_steps 5", 4, w)

    def test_an_epoch_of_sync_sgd_has_each_example_once(self):
        self.write_sites()
        folder = self.run_of("--algorithm.name sync_sgd --client.batch_size 2 --client.local_epochs 2 --run.rounds 5")
        self.assertEqual(column_in(folder, "samples"), [2 * sum(SIZES)] * 5)

    def test_fedbuff(self):
        self.write_sites()
        w, count, applied = self.initial(), len(SIZES), 0
        work = [(size, client, w, 0) for client, size in enumerate(SIZES)]  # a round takes time by its examples
        heapq.heapify(work)
        heard, buffer = {}, []
        for _ in range(3 * 40):
            now, client, base, since = heapq.heappop(work)
            size = heard[client] = SIZES[client]
            mean = max(np.mean([*heard.values()]), np.mean([heard.get(other, size) for other in range(count)]))
            staleness = np.floor((applied - since) / mean + 0.5)
            buffer.append((size, size / mean * (1 + staleness) ** -0.5 * update(base, self.sites[client])))
            if len(buffer) == 3:
                sizes, updates = zip(*buffer)
                w, applied, buffer = w + 3 / count * np.mean(updates, axis=0), applied + np.mean(sizes), []
            heapq.heappush(work, (now + size + 0.001, client, w, applied))
        self.assertEqual(len(heard), count)
        self.assert_ends_at(f"{FULL_BATCHES} --algorithm.name fedbuff --sync.buffer 3 {TIME_BY_EXAMPLES}", 40, w)

    def test_the_servers_adam_takes_an_update_of_weight_r_for_r_steps(self):
        self.write_sites()
        w, first, second, count = self.initial(), 0, 0, len(SIZES)
        work, heard = sorted((size, client, w) for client, size in enumerate(SIZES)), {}
        for _ in range(120):
            now, client, base = heapq.heappop(work)
            size = heard[client] = SIZES[client]
            steps = size / max(np.mean([*heard.values()]), np.mean([heard.get(other, size) for other in range(count)]))
            u = update(base, self.sites[client])
            first, second = u + 0.9 ** steps * (first - u), second + steps * 0.01 * (u * u - second)
            w = w + steps * 0.01 / count * first / (np.sqrt(second) + 1e-3)
            heapq.heappush(work, (now + size + 0.001, client, w))
        self.assertEqual(len(heard), count)
        for shards in (1, 3):
            self.assert_ends_at(f"{FULL_BATCHES} --sync.mode async --server.optimizer adam --server.shards {shards} "
                                f"{TIME_BY_EXAMPLES}", 120, w)

    def test_codistillation_has_the_model_of_the_largest_peer(self):
        self.write_sites()
        w = self.initial()
        for _ in range(3):  # rounds before the peers learn from each other
            w = w + update(w, self.sites[np.argmax(SIZES)])
        self.assert_ends_at(f"{FULL_BATCHES} --algorithm.name codistillation", 3, w)

    def test_fedsgd_has_one_momentum_with_or_without_a_server(self):
        self.write_sites()
        w, velocity = self.initial(), 0
        for _ in range(6):
            velocity = 0.9 * velocity + gradient(w, *self.pooled)
            w = w - RATE * velocity
        for more in ("", "--topology.name ring", "--server.shards 2"):
            self.assert_ends_at(f"--algorithm.name fedsgd --client.momentum 0.9 {more}", 6, w)

    def test_gossip(self):
        self.write_sites()
        ring = sum(np.roll(np.eye(len(SIZES)), shift, 0) for shift in (-1, 0, 1)) / 3
        # Among five peers, the default graph joins each with all others.
        for flags, mixing in (("--topology.graph ring", ring), ("", np.full_like(ring, 1 / len(SIZES)))):
            scales = self.sizes / np.maximum(self.sizes.mean(), mixing @ self.sizes)
            models = np.tile(self.initial(), (len(SIZES), 1))
            for scale in (np.ones(len(SIZES)), scales, scales, scales):
                updates = [update(w, site) for w, site in zip(models, self.sites)]
                models = mixing @ (models + scale[:, None] * updates)
            self.assert_ends_at(f"{FULL_BATCHES} --topology.name gossip {flags}", 4, models.mean(axis=0))

    def scaffold(self, cohorts):
        w = self.initial()
        own, heard = np.zeros((len(SIZES), len(w))), set()
        for cohort in cohorts:
            common = self.sizes @ own / (len(SIZES) * self.sizes[[*heard]].mean()) if heard else 0
            updates = np.array([update(w, self.sites[client], common - own[client]) for client in cohort])
            own[cohort] -= common + updates / (3 * RATE)
            w = w + np.average(updates, 0, self.sizes[cohort])
            heard.update(cohort)
        return w

    def test_scaffold(self):
        self.write_sites()
        self.assert_ends_at(f"{FULL_BATCHES} --algorithm.name scaffold", 4, self.scaffold([[*range(len(SIZES))]] * 4))

    def test_scaffold_learns_the_sizes_as_clients_take_part(self):
        self.write_sites()
        flags = f"{FULL_BATCHES} --algorithm.name scaffold --cohort.size 2"
        pairs = {3 * (SIZES[a] + SIZES[b]): [a, b] for b in range(len(SIZES)) for a in range(b)}
        cohorts = [pairs[samples] for samples in column_in(self.run_of(f"{flags} --run.rounds 8"), "samples")]
        for shards in (1, 3):
            self.assert_ends_at(f"{flags} --server.shards {shards}", 8, self.scaffold(cohorts))

    def test_fedsgd_is_adam_on_all_examples(self):
        self.write_sites()
        w, first, second = self.initial(), 0, 0
        for step in range(1, 7):
            g = gradient(w, *self.pooled)
            first, second = 0.9 * first + 0.1 * g, 0.999 * second + 0.001 * g * g
            rate = 0.01 * min(step, 3) / 3
            w = w * (1 - rate * 0.1) - rate * first / (1 - 0.9 ** step) / (np.sqrt(second / (1 - 0.999 ** step)) + 1e-8)
        self.assert_ends_at("--algorithm.name fedsgd --client.optimizer adamw --client.lr 0.01 --client.warmup_rounds 2"
                            " --client.weight_decay 0.1", 6, w)

    def test_uniform_weights_keep_the_rule_of_the_paper(self):
        self.write_sites()
        w = self.initial()
        w = w + np.mean([update(w, site) for site in self.sites], axis=0)
        for name in ("local_sgd", "scaffold"):
            self.assert_ends_at(f"{FULL_BATCHES} --algorithm.name {name} --server.weighting uniform", 1, w)


class ThreeWays(Sites):
    def test_one_model(self):
        self.write_sites(SIZES[:3])
        for flags, ranks in (("--algorithm.name sync_sgd", 3), ("--topology.name gossip", 3),
                             ("--algorithm.name scaffold --cohort.size 2", 4)):
            with self.subTest(flags):
                flags += " --run.rounds 4"
                expected, job, fleet = model_in(self.run_of(flags)), self.new_path(), self.new_path()
                mpirun = ("mpirun", "--allow-run-as-root", "--oversubscribe", "-n", str(ranks))
                self.finish(self.launch(f"train {LOGISTIC} {flags} --run.out {job}", mpirun))
                address = address_of(self.free_port())
                flags += f" {LOGISTIC} --server.client_timeout_s 200"
                self.finish(self.launch(f"server {flags} --server.listen {address} --run.out {fleet}"),
                            *(self.launch(f"client {flags} --server.connect {address} --client.id {number}")
                              for number in range(3)))
                self.assertEqual([model_in(job), model_in(fleet)], [expected] * 2)


class Defaults(Sites):
    def test_the_cohort_is_a_tenth_but_ten_or_all(self):
        private = "--privacy.mechanism gaussian --privacy.placement client --privacy.clip_norm 1 " \
                  "--privacy.noise_multiplier 1"
        for clients, flags, cohort in ((4, "", 4), (37, "", 10), (130, "", 13), (40, private, 10),
                                       (40, private.replace("client", "central"), 4),
                                       (11, "--sync.backup_workers 2", 9)):
            folder = self.run_of(f"--data.clients {clients} {flags} --run.rounds 1", start="--model.name logistic")
            self.assertEqual(column_in(folder, "clients"), [cohort])

    def test_the_file_of_init_trains_on_as_many_examples_in_each_mode(self):
        self.write_sites((1, 2, 300, 40, 1, 700))
        self.finish(self.launch("init sites --data.test_path test.csv --model.name logistic --out run.ini"))
        examples = sum(column_in(self.run_of("", start="run.ini"), "samples"))
        for flags in ("--sync.mode async", "--algorithm.name fedbuff --sync.buffer 2",
                      "--topology.name gossip --sync.mode async"):
            with self.subTest(flags):
                folder = self.run_of(flags, start="run.ini")
                self.assertAlmostEqual(sum(column_in(folder, "samples")) / examples, 1, delta=0.02)
                self.assertNotIn("warning", self.said)
        given = self.run_of("--sync.mode async --run.rounds 30", start="run.ini")
        self.assertEqual(column_in(given, "clients"), [1] * 30)

    def test_backup_workers_do_not_always_drop_the_largest_site(self):
        self.write_sites((45, 45, 45, 300))
        folder = self.run_of("--sync.backup_workers 1 --run.rounds 30")
        self.assertEqual(setting_in(folder, "sync.local_steps"), "equal")
        samples = column_in(folder, "samples")
        self.assertGreater(sum(count > 3 * 45 for count in samples), 15, samples)
        self.assertEqual(set(column_in(self.run_of("--sync.backup_workers 1 --run.rounds 5 --client.local_epochs 1"),
                                       "samples")), {3 * 45})

    def test_rates_and_rounds_fit_the_method(self):
        self.write_sites((300, 500))
        for flags, key, value in (("--server.optimizer momentum", "server.lr", "0.2"),
                                  ("--server.optimizer momentum --server.momentum.beta 0.25", "server.lr", "1"),
                                  ("--server.optimizer momentum --algorithm.name fedsgd", "server.lr", "1"),
                                  ("--sync.mode async --sync.correction mixing", "sync.staleness_weight", "polynomial"),
                                  ("--algorithm.name fedasync", "sync.staleness_weight", "polynomial"),
                                  ("--algorithm.name diloco", "server.lr", "0.7"),
                                  ("--algorithm.name diloco --client.batch_size 8", "client.local_steps", "50"),
                                  ("--algorithm.name diloco --client.batch_size 0", "client.local_steps", "500"),
                                  ("--algorithm.name diloco --client.batch_size 80", "client.local_steps", "10"),
                                  ("--algorithm.name diloco --client.local_steps 99", "client.local_steps", "99")):
            with self.subTest(flags):
                self.assertEqual(setting_in(self.run_of(f"{flags} --run.rounds 0"), key), value)

    def test_names_that_cannot_learn_are_refused(self):
        self.write_sites()
        for flags, remedy in (("--algorithm.name fedsgd --client.optimizer adam --topology.name ring", "= sgd"),
                              ("--algorithm.name fedsgd --client.optimizer adam --sync.mode async", "= sgd"),
                              ("--model.loss nll", "= cross_entropy")):
            with self.subTest(flags):
                self.assertIn(remedy, self.finish(self.launch(f"simulate {LOGISTIC} {flags} --dry-run"), code=2))

    def test_names_alone_are_warned_of_nothing(self):
        self.write_sites((40, 70, 200))
        self.finish(self.launch("init sites --out run.ini"))
        for flags in ("--model.name logistic", "--algorithm.name lbfgs", "--privacy.secure_aggregation two_servers",
                      "--algorithm.name scaffold --compression.up int8", "--model.mlp.hidden 4 --compression.up int8"):
            with self.subTest(flags):
                self.assertNotIn("warning", self.finish(self.launch(f"simulate run.ini {flags} --dry-run")))

    def test_a_client_without_examples_is_named_once(self):
        self.write_sites((1,) * 12 + (80,))
        for mode in ("bsp", "async"):
            self.run_of(f"--data.split site --cohort.fraction 1 --sync.mode {mode} --run.rounds 40",
                        start="--data.path sites --model.name logistic")
            empty = int(re.search(r"(\d+) of 13 clients have no example", self.said)[1])
            self.assertEqual(self.said.count("without weight"), empty)

    def write_module(self, source):
        """Returns the flags of a module with this forward(self, x), and the layers norm and linear."""
        import torch
        module = type("Net", (torch.nn.Module,), {})()  # TorchScript keeps the methods of a class
        module.norm, module.linear = torch.nn.BatchNorm1d(FEATURES), torch.nn.Linear(FEATURES, CLASSES)
        module = torch.jit.script(module)
        module.define(f"def forward(self, x):\n{source}\n")
        module.save("net.pt")
        return "--data.path sites --data.test_path test.csv --model.file net.pt --run.threads 1"

    def test_batch_norm_learns_beside_a_client_of_one_example(self):
        self.write_sites((1, 70, 300, 200, 40))
        start = self.write_module("    return self.linear(self.norm(x))")
        for flags in ("--algorithm.name sync_sgd", "--algorithm.name fednova", "--algorithm.name scaffold",
                      "--topology.name gossip"):
            with self.subTest(flags):
                folder = self.run_of(f"{flags} --run.rounds 4", f"{flags} --run.rounds 8", start=start)
                self.assertEqual(column_in(folder, "clients"), [5] * 8)
                self.assertEqual(self.said.count("warning"), 2, self.said)  # once in each part
                self.assertGreater(column_in(folder, "test_accuracy")[-1], 0.7)
        self.assertEqual(setting_in(folder, "topology.graph"), "exponential")

    def test_sync_sgd_ends_if_the_module_fails_at_one_peer(self):
        self.write_sites((6, 7))
        start = self.write_module("    assert not (self.training and x.size(0) == 7), 'seven'\n"
                                  "    return self.linear(x)")
        flags = "--algorithm.name sync_sgd --client.batch_size 0"
        self.assertIn("client 1, round 1", self.finish(self.launch(f"simulate {start} {flags}"), code=3))

    def test_raw_features_are_standardized_unless_the_user_decides(self):
        self.write_sites(units=100)
        folder = self.run_of("--run.rounds 2")
        self.assertNotIn("warning", self.said)
        self.assertEqual(model_in(folder), model_in(self.run_of("--run.rounds 2 --data.standardize true")))
        self.assertEqual(model_in(folder), model_in(self.run_of("--run.rounds 1", "--run.rounds 2")))
        raw = self.run_of("--run.rounds 2 --data.standardize false")
        self.assertEqual(setting_in(raw, "data.standardize"), "false")


if __name__ == "__main__":
    unittest.main()
