#!/usr/bin/python3
"""lbfgs and conjugate_gradient against regressions on the pooled rows. Heart prints the figures of docs/results.md."""

import contextlib
import json
import os
import pathlib
import re
import shutil
import signal
import struct
import subprocess
import unittest

import numpy

from fleets import LIMIT_S, PROGRAM, Runs, Started, address_of, model_in

ROOT = pathlib.Path(__file__).resolve().parents[2]
HEART = pathlib.Path(os.environ.get("GOSSAMER_DATA", ROOT.parent / "shared/data")).resolve() / "heart"
SITES = (("a", 90, -1), ("b", 1100, 0), ("c", 25, 2))  # name, rows, shift of the features
TABLE = ("--data.dataset csv --data.path sites --data.test_path copy --data.clients 3 --data.split site "
         "--data.standardize shared --server.evaluate clients --model.name logistic --algorithm.name lbfgs")
LOGISTIC = f"{TABLE} --model.loss binary_cross_entropy"
UNCONVERGED = "warn.* has not converged on all clients' data"


def coefficients_in(folder):
    """The weights of a linear model's first output, and then its bias."""
    content = (folder / "model.safetensors").read_bytes()
    length, = struct.unpack_from("<Q", content)
    header = json.loads(content[8:8 + length])
    return numpy.concatenate([numpy.frombuffer(content[8 + length:][slice(*header[name]["data_offsets"])], "<f4")
                              for name in ("fc.weight", "fc.bias")])


def rounds_in(folder):
    path = folder / "metrics.jsonl"
    return [json.loads(line) for line in path.read_text().split("\n")[:-1]] if path.exists() else []


def end_of(folder):
    return json.loads((folder / "summary.json").read_text())["stopped_by"]


def standardised(x):
    return (x - x.mean(axis=0)) / x.std(axis=0)


def newton(x, y, decay=0.0):
    """The minimum of the mean logistic loss, with a penalty on all coefficients but the bias."""
    x = numpy.column_stack([x, numpy.ones(len(x))])
    penalty = numpy.diag([decay] * (x.shape[1] - 1) + [0])
    w = numpy.zeros(x.shape[1])
    for _ in range(20):
        p = 1 / (1 + numpy.exp(-x @ w))
        w -= numpy.linalg.solve(x.T * (p * (1 - p)) @ x / len(x) + penalty, x.T @ (p - y) / len(x) + penalty @ w)
    return w


class Regressions(Runs):
    def setUp(self):
        super().setUp()
        self.enterContext(contextlib.chdir(self.top))

    def start(self, command, keys, launcher=()):
        started = Started([*launcher, PROGRAM, command, *keys.split(), "--run.threads", "1"], self.new_path())
        self.addCleanup(started.kill)
        return started

    def write_sites(self, numbers=False):
        """Correlated features that differ between the sites. Returns the pooled features and labels."""
        draw = numpy.random.default_rng(4)
        pathlib.Path("sites").mkdir()
        tables = []
        for name, rows, shift in SITES:
            x = (draw.normal(size=(rows, 4)) + draw.normal(size=(rows, 1)) + shift).round(3) * [1, 10, 100, 1]
            y = (x @ [1, -.1, .005, 0] + draw.logistic(size=rows) + .5).round(3)
            tables.append(numpy.column_stack([x, y if numbers else y > 0]))
            numpy.savetxt(f"sites/{name}.csv", tables[-1], "%g", ",", header="p,q,r,s,label", comments="")
        shutil.copytree("sites", "copy")
        pooled = numpy.concatenate(tables)
        return standardised(pooled[:, :4]), pooled[:, 4]

    def peers(self, topology):
        """The settings of a logistic regression on the written sites, which peers must be given the scale of."""
        x = numpy.concatenate([numpy.loadtxt(f"sites/{name}.csv", delimiter=",", skiprows=1) for name, *_ in SITES])
        mean, deviation = (",".join(map(str, row[:4])) for row in (x.mean(axis=0), x.std(axis=0)))
        keys = LOGISTIC.replace("standardize shared --server.evaluate clients", f"mean={mean}")
        return f"{keys} --data.deviation {deviation} --topology.name {topology}"

    def converged(self, keys):
        folder = self.new_path()
        said = self.simulate(keys, folder)
        self.assertEqual(end_of(folder), "converged", said)
        self.assertIn("converged: the largest element of the gradient", said)
        self.assertNotRegex(said, UNCONVERGED)
        return folder

    def assert_near(self, folder, expected):
        numpy.testing.assert_allclose(coefficients_in(folder), expected, atol=1e-4, rtol=0)

    def fleet(self, keys, folder):
        address = address_of(self.free_port())
        keys += (" --data.own --data.classes 2 --data.columns p,q,r,s --server.client_timeout_s 200"
                 " --client.server_timeout_s 200")
        server = self.start("server", f"{keys} --server.listen {address} --run.out {folder}")
        return server, [self.start("client", f"{keys} --server.connect {address} --client.id {number} "
                                             f"--data.path sites/{name}.csv --data.test_path copy/{name}.csv")
                        for number, (name, _, _) in enumerate(SITES)]


class Quick(Regressions):
    def test_lbfgs_gives_the_pooled_logistic_regression_in_all_three_ways(self):
        x, y = self.write_sites()
        simulated, cluster, fleet = self.converged(LOGISTIC), self.new_path(), self.new_path()
        self.assert_near(simulated, newton(x, y))
        self.train(2, LOGISTIC, cluster)
        server, sites = self.fleet(LOGISTIC, fleet)
        self.finish(server, *sites)
        for folder in (cluster, fleet):
            self.assertEqual((model_in(folder), end_of(folder)), (model_in(simulated), "converged"))

    def test_conjugate_gradient_gives_ridge_regression_and_resumes_exactly(self):
        x, y = self.write_sites()
        keys = f"{LOGISTIC} --algorithm.name conjugate_gradient --client.weight_decay 0.01 --client.decay_all false"
        straight, resumed = self.converged(keys), self.new_path()
        self.assert_near(straight, newton(x, y, 0.01))
        said = self.simulate(f"{keys} --run.rounds 3 --server.checkpoint_every 3", resumed)
        self.assertIn("not converged: the largest", said)
        self.assertRegex(said, UNCONVERGED)
        for _ in range(2):
            self.assertNotRegex(self.simulate(f"{keys} --run.resume", resumed), UNCONVERGED)
        self.assertEqual(model_in(resumed), model_in(straight))
        self.assertEqual(len(rounds_in(resumed)), len(rounds_in(straight)))

    def test_peers_give_the_pooled_regression_in_all_three_ways(self):
        x, y = self.write_sites()
        keys = f"{self.peers('reduction_tree')} --run.eval_every 7"
        simulated, cluster, fleet = self.converged(keys), self.new_path(), self.new_path()
        self.assert_near(simulated, newton(x, y))
        for line in rounds_in(simulated):  # five coefficients, the loss and the weight, along two edges and back
            self.assertEqual(line["bytes_up"], line["exchanges"] * 7 * 4 * 4)
        self.train(3, f"{keys} --run.rounds 3 --server.checkpoint_every 3", cluster)
        self.train(3, f"{keys} --run.resume", cluster)
        server, sites = self.fleet(keys, fleet)
        self.finish(server, *sites)
        for folder in (cluster, fleet):
            self.assertEqual((model_in(folder), end_of(folder)), (model_in(simulated), "converged"))


class Long(Regressions):
    def test_all_peers_that_sum_find_the_servers_minimum(self):
        self.write_sites()
        for topology, more in (("ring", "--server.weighting uniform"), ("all_to_all", "--client.weight_decay 0.1"),
                               ("ring", "--algorithm.name conjugate_gradient")):
            with self.subTest(more):
                expected = coefficients_in(self.converged(f"{LOGISTIC} {more}"))
                self.assert_near(self.converged(f"{self.peers(topology)} {more}"), expected)

    def test_runs_warn_unless_they_give_the_result_of_the_pooled_rows(self):
        self.write_sites()
        keys = self.peers("ring")
        for more, cause in (("--data.test_path=", "held out"), ("--data.standardize true", "own scale"),
                            ("--data.missing mean", "own means"), ("--data.missing mean --data.fill 0", None)):
            said = self.simulate(f"{keys} {more}", self.new_path())
            self.assertEqual(said.count("not that of the pooled rows"), bool(cause), said)
            self.assertIn(cause or ": converged", said)
            self.assertNotIn("penalty", said)
        self.assertRegex(self.simulate(f"{keys} --run.rounds 2", self.new_path()), UNCONVERGED)
        self.assertIn("L2 penalty", self.simulate(f"{keys} --client.weight_decay 0.005", self.new_path()))
        server, sites = self.fleet(f"{keys} --data.missing mean", self.new_path())
        self.finish(server, *sites)
        self.assertIn("the pooled means as data.fill", sites[0].said())

    def test_each_exchange_of_peers_takes_virtual_time(self):
        self.write_sites()
        rounds = rounds_in(self.converged(f"{self.peers('all_to_all')} --network.latency_ms 1000 --devices.speed 1e9"))
        self.assertAlmostEqual(rounds[-1]["time_s"] / sum(line["exchanges"] for line in rounds), 1, delta=0.01)

    def test_stopped_peers_resume_exactly_and_converged_ones_stay(self):
        self.write_sites()
        keys, folder = f"{self.peers('ring')} --server.checkpoint_every 50", self.new_path()
        straight = self.converged(keys)
        server, sites = self.fleet(f"{keys} --network.emulated_latency_ms 100", folder)
        self.wait_until(lambda: rounds_in(folder), server)
        server.process.send_signal(signal.SIGINT)
        for started in (server, *sites):
            started.process.wait(LIMIT_S)
        self.assertEqual(end_of(folder), "signal")
        for _ in range(2):
            before = rounds_in(folder)
            server, sites = self.fleet(f"{keys} --run.resume", folder)
            self.finish(server, *sites)
            self.assertEqual((model_in(folder), end_of(folder)), (model_in(straight), "converged"))
            self.assertEqual(rounds_in(folder)[:len(before)], before)
            self.assertEqual(len(rounds_in(folder)), len(rounds_in(straight)))

    def test_an_overflow_at_one_peer_shortens_the_step_of_all(self):
        import torch

        class Steep(torch.nn.Module):
            def __init__(self):
                super().__init__()
                self.fc = torch.nn.Linear(4, 1)
                torch.nn.utils.vector_to_parameters(torch.zeros(5), self.parameters())

            def forward(self, x):
                return self.fc(x) * (1e39 if len(x) == 25 and bool(self.fc.weight.abs().sum() > .8) else 10.)

        x, y = self.write_sites()
        torch.jit._script.script(Steep()).save("net.pt")
        keys, cluster = self.peers("ring").replace("model.name logistic", "model.file net.pt"), self.new_path()
        simulated = self.converged(keys)
        self.assert_near(simulated, newton(x, y) / 10)
        self.train(3, keys, cluster)
        self.assertEqual(model_in(cluster), model_in(simulated))

    def test_least_squares(self):
        x, y = self.write_sites(numbers=True)
        expected = numpy.linalg.lstsq(numpy.column_stack([x, numpy.ones(len(x))]), y, rcond=None)[0]
        self.assert_near(self.converged(f"{TABLE} --data.target number"), expected)

    def test_a_tolerance_below_the_precision_stalls_at_the_minimum(self):
        x, y = self.write_sites()
        folder = self.new_path()
        said = self.simulate(f"{LOGISTIC} --algorithm.lbfgs.tolerance 0", folder)
        self.assertIn("stalled: the largest", said)
        self.assertRegex(said, UNCONVERGED)
        self.assertEqual(end_of(folder), "stalled")
        self.assert_near(folder, newton(x, y))

    def test_a_killed_site_leaves_the_regression_of_the_others(self):
        x, y = self.write_sites()
        folder = self.new_path()
        server, sites = self.fleet(f"{LOGISTIC} --network.emulated_latency_ms 100 --cohort.wait_s 0", folder)
        self.wait_until(lambda: rounds_in(folder), server)
        sites.pop().kill()
        said = self.finish(server, *sites)
        self.assertIn("converged on the data of only 2 of 3 clients", said)
        self.assertRegex(said, UNCONVERGED)
        self.assertEqual(end_of(folder), "converged_on_fewer_clients")
        self.assert_near(folder, newton(x[:-SITES[-1][1]], y[:-SITES[-1][1]]))

    def test_refusals_name_their_keys(self):
        for keys in ("privacy.mechanism gaussian", "compression.up int8", "compression.down fp16", "server.shards 2",
                     "cohort.fraction 0.5", "cohort.size 3", "cohort.sampler poisson", "sync.backup_workers 1",
                     "devices.dropout 0.1", "devices.straggler_fraction 0.5", "sync.mode async", "topology.name tree",
                     "topology.name gossip", "model.personal fc1", "server.aggregator median", "attack.name sign_flip",
                     "client.lr 0.5", "client.batch_size 16", "client.clip_gradients 1", "client.random_flip true",
                     "server.optimizer adam", "server.outlier_factor 5", "topology.min_peers 2"):
            with self.subTest(keys):
                said = self.finish(self.start("simulate", f"--algorithm.name lbfgs --{keys}"), code=2)
                self.assertRegex(said, f"^gossamer: {re.escape(keys.replace(' ', ' = '))}.*\n$")

    def test_modules_train_unless_their_loss_changes_by_itself(self):
        import torch
        self.write_sites()
        for layer, refusal in ((torch.nn.Dropout(.1), "dropout"), (torch.nn.BatchNorm1d(3), "batch norm"),
                               (torch.nn.Tanh(), None)):
            net = torch.nn.Sequential(torch.nn.Linear(4, 3), layer, torch.nn.Linear(3, 2))
            torch.jit._script.script(net).save("net.pt")
            folder = self.new_path()
            keys = f"{TABLE.replace('model.name logistic', 'model.file net.pt')} --run.rounds 10 --run.out {folder}"
            said = self.finish(self.start("simulate", keys), code=2 if refusal else 0)
            if refusal:
                self.assertRegex(said, f"model.file = net.pt: .*{refusal}")
            else:
                losses = [line["train_loss"] for line in rounds_in(folder)]
                self.assertEqual(losses, sorted(set(losses), reverse=True))

    def test_a_module_that_fails_in_a_trial_is_no_overflow(self):
        import torch

        class Fragile(torch.nn.Linear):
            def forward(self, x):
                if bool(self.bias.abs().sum() > 0):
                    raise ValueError("has moved")
                return torch.nn.functional.linear(x, self.weight, self.bias)

        self.write_sites()
        module = Fragile(4, 2)
        torch.nn.init.zeros_(module.bias)
        torch.jit._script.script(module).save("net.pt")
        keys = f"{TABLE.replace('model.name logistic', 'model.file net.pt')} --run.out {self.new_path()}"
        self.assertIn("has moved", self.finish(self.start("simulate", keys), code=3))


class Heart(Regressions):
    @unittest.skipUnless(HEART.is_dir(), f"{HEART} is missing")
    def test_the_page_gives_the_coefficients_of_scikit_learn(self):
        from sklearn import impute, linear_model
        for name in ("heart", "heart_copy"):
            pathlib.Path(name).mkdir()
            for file in HEART.glob("*.data"):
                shutil.copyfile(file, f"{name}/{file.name}")
        page = (ROOT / "docs/exact_regression.md").read_text()
        pathlib.Path("exact.ini").write_text(re.search(r"```ini\n(.*?)```", page, re.DOTALL)[1])
        rows = numpy.concatenate([numpy.genfromtxt(file, delimiter=",") for file in HEART.glob("*.data")])
        x = standardised(impute.SimpleImputer().fit_transform(rows[:, :13]))
        pooled = linear_model.LogisticRegression(penalty=None, tol=1e-10, max_iter=1000).fit(x, rows[:, 13] > 0)
        runs = {name: self.converged(f"exact.ini --algorithm.name {name}") for name in ("lbfgs", "conjugate_gradient")}
        commands = re.findall(r"```sh\n(.*?)```", page, re.DOTALL)[1]
        ring = commands.replace("reduction_tree", "ring").replace("peers", "ring").replace("warm", "again")
        script = (commands + ring).replace("gossamer ", f"'{PROGRAM}' ")
        subprocess.run(["sh", "-ec", script], check=True, capture_output=True, timeout=LIMIT_S)
        runs.update(reduction_tree=pathlib.Path("peers"), ring=pathlib.Path("ring"))
        self.assertIn("each site fills in its own", self.simulate("peers/config.ini --data.fill=", self.new_path()))
        for algorithm, folder in runs.items():
            rounds = rounds_in(folder)
            exchanges = sum(line["exchanges"] for line in rounds)
            error = abs(coefficients_in(folder) - numpy.append(pooled.coef_, pooled.intercept_)).max()
            print(f"\n{algorithm}: {len(rounds)} rounds, {exchanges} exchanges, largest difference {error:.1e}", end="")
            self.assertLess(error, 2e-5)
            self.assertLessEqual(exchanges, 150)


if __name__ == "__main__":
    unittest.main()
