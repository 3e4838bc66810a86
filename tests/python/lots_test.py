"""DP-SGD in a loop: lots, noise, the count of steps, and what leaves a site."""

import ctypes
import json
import os
import signal
import struct
import unittest

import numpy as np

import gossamer
from federations import LIMIT_S, PATIENT, Federations
from gossamer.library import CLots, CRequest, library
from simulations import simulate

DP_SGD = {"privacy.mechanism": "gaussian", "privacy.placement": "example", "privacy.clip_norm": 2,
          "privacy.noise_multiplier": 1.5, "privacy.sampling_rate": 0.1, "privacy.lot_size": 5, "client.local_steps": 4}


def zeros(values=8):
    return {"w": np.zeros(values, np.float32)}


def only_noise(work, examples=0):
    w = work.arrays()["w"]
    for _ in work.lots(examples):
        w -= work.add_noise(np.zeros_like(w))
    work.submit({"w": w}, examples, {"loss": np.nan})


def epsilon_of(steps):
    return gossamer.account(sampling_rate=0.1, noise_multiplier=1.5, steps=steps, delta=1e-5).epsilon


class Simulated(Federations):
    def once(self, train, config=None, model=None):
        return simulate(self.folder, train, [DP_SGD, {"run.rounds": 1, "run.overwrite": True}, config], 1,
                        model or zeros())

    def test_empty_lots_and_clients_without_examples_get_the_whole_noise_in_workers_too(self):
        def train(work):
            w = work.arrays()["w"]
            work.submit({"w": w + sum(work.add_noise(w * np.nan) for _ in work.lots(0))}, 0, {"loss": np.nan})

        for workers in (0, 2):
            run = gossamer.simulate(train, zeros(40_000), examples=[0, 0, 0, 9], workers=workers, progress=False,
                                    config=[DP_SGD, self.server_keys(4, 3), {"run.overwrite": True}])
            self.assertAlmostEqual(run.model["w"].std() / (1.5 * 2 / 5 * np.sqrt(3 * 4 / 4)), 1, delta=0.025)

    def test_each_example_is_drawn_by_itself_and_the_divisor_is_the_public_size(self):
        drawn = np.zeros((2000, 50))

        def train(work):
            model = work.arrays()
            for step, lot in enumerate(work.lots(50)):
                drawn[step, lot] += 1
                model["w"] += work.add_noise({"a": [np.zeros((2, 2)), drawn[step]]})["a"][1]
            work.submit(model)

        run = self.once(train, {"privacy.noise_multiplier": 0, "client.local_steps": 2000}, zeros(50))
        np.testing.assert_allclose(run.model["w"], drawn.sum(0) / 5, rtol=1e-4)
        np.testing.assert_allclose(drawn.mean(0), 0.1, atol=0.045)
        self.assertAlmostEqual(drawn.sum(1).var(), 50 * 0.1 * 0.9, delta=0.9)

    def test_lots_noise_and_seed_are_secret_unless_a_seed_is_given(self):
        def draws(config):
            def train(work):
                model = work.arrays()
                seen.append(work.seed)
                for lot in work.lots(1000):
                    seen.extend([lot.tobytes(), work.add_noise(model["w"]).tobytes()])
                work.submit(model)
            seen = []
            self.once(train, config | {"run.rounds": 2})
            self.assertEqual(len(set(seen)), 18)
            return set(seen)

        self.assertFalse(draws({}) & draws({}))
        self.assertEqual(draws({"privacy.insecure_seed": 1}), draws({"privacy.insecure_seed": 1}))

    def test_summary_and_model_file_state_the_epsilon_and_the_promises_at_the_budget(self):
        run = self.once(only_noise, {"run.rounds": 9, "privacy.target_epsilon": epsilon_of(14)})
        content = (self.folder / "model.safetensors").read_bytes()
        header = json.loads(content[8:8 + struct.unpack_from("<Q", content)[0]])
        in_file = json.loads(header["__metadata__"]["gossamer_privacy"])
        self.assertEqual((run.summary["rounds"], in_file["unit"]), (3, "example"))
        for stated in (run.summary, in_file):
            self.assertAlmostEqual(stated["epsilon"], epsilon_of(12), 5)
        limits = run.summary["not_covered"]
        self.assertEqual(in_file["promises"], [limits["loop_clips"], limits["loop_uses_sums"]])

    def test_a_multiplier_of_minus_one_is_chosen_for_the_target(self):
        run = self.once(only_noise, {"privacy.noise_multiplier": -1, "privacy.target_epsilon": 2})
        self.assertAlmostEqual(run.summary["epsilon"], 2, delta=0.01)

    def test_steps_out_of_order_and_unclipped_sums_are_refused(self):
        def train(work):
            def add_noise(sums):
                return work.add_noise(sums)

            w = work.arrays()["w"]
            self.refused(gossamer.UsageError, "no lot is drawn", add_noise, w)
            for step, lot in enumerate(work.lots(1000)):
                self.refused(gossamer.UsageError, "has got no noise", next, work.lots(1000))
                self.refused(gossamer.NumberError, "clip each example", add_noise, w + len(lot))
                self.refused(gossamer.NumberError, "NaN", add_noise, w * np.nan)
                self.refused(gossamer.TensorError, "16 bits", add_noise, w.astype(np.float16))
                if step:
                    self.refused(gossamer.UsageError, "the last had 8", add_noise, w[:3])
                with self.assertRaisesRegex(gossamer.UsageError, "not changed in place"):
                    work.add_noise(w)
                w = 0 * work.add_noise(w)
            self.refused(gossamer.UsageError, "all 4 steps", next, work.lots(1000))
            work.submit({"w": w})

        self.assertFalse(self.once(train).failures)

    def test_an_update_without_all_its_noise_ends_the_run(self):
        def stops_early(work):
            model = work.arrays()
            next(work.lots(5))
            work.submit(work.add_noise(model))

        def covers_a_part(work):
            w = work.arrays()["w"] + 1
            for _ in work.lots(0):
                w[:7] += work.add_noise(w[:7])
            work.submit({"w": w})

        def lowers_the_noise(work):
            work._lots.c.noise_multiplier = 0.1
            only_noise(work)

        self.refused(gossamer.ConfigError, "in 0 of 4 steps", self.once, lambda work: work.submit(work.arrays()))
        self.refused(gossamer.ConfigError, "in 1 of 4 steps", self.once, stops_early)
        self.refused(gossamer.ConfigError, "the lots were changed", self.once, lowers_the_noise)
        self.refused(gossamer.ConfigError, "than the 7 that got noise", self.once, covers_a_part)

    def test_settings_that_a_loop_cannot_honour_are_refused(self):
        for key, value in (("privacy.lot_size", 0), ("privacy.sampling_rate", 0), ("privacy.clipping", "per_layer")):
            self.refused(gossamer.ConfigError, key, self.once, only_noise, {key: value})
        self.refused(gossamer.ClientError, "needs a run with privacy.placement = example", simulate, self.folder,
                     only_noise, model=zeros())


class AtSites(Federations):
    def test_a_site_without_examples_gives_the_model_of_a_simulation(self):
        config = DP_SGD | {"privacy.insecure_seed": 2}
        server = self.serve(zeros(), config, rounds=4)
        self.site(only_noise, config=config, examples=0)
        expected = simulate(self.top / "simulated", only_noise, config, 1, zeros()).model
        self.assertTrue(expected["w"].all())
        self.assert_equal_models(server.result(LIMIT_S).model, expected)

    def test_an_update_without_noise_does_not_leave(self):
        def plain(work):
            with work:
                work.submit({"w": work.arrays()["w"] + 1000}, 5)

        server = self.serve(zeros(), DP_SGD, clients=2)
        self.site(only_noise)
        self.refused(gossamer.ConfigError, "in 0 of 4 steps", self.site(plain).result, LIMIT_S)
        self.assertLess(abs(server.result(LIMIT_S).model["w"]).max(), 20)
        self.assertIn("provided that the loop clips", self.logged())

    def test_a_loop_in_c_uses_the_lots_of_its_request(self):
        server = self.serve(zeros(), DP_SGD, rounds=1)
        client, pointers = self.join(), []
        request_of = client._handle._request_of

        def keep_pointer(request: CRequest):
            pointers.append(request.lots)
            return request_of(request)._replace(lots=b"")

        client._handle._request_of = keep_pointer
        for work in client:
            w, lots = work.arrays()["w"], CLots.from_address(pointers[-1])
            while lots.steps_done < lots.steps:
                library().gossamer_draw_lot(pointers[-1], 0, None, ctypes.byref(ctypes.c_size_t()))
                library().gossamer_add_noise(pointers[-1], w.ctypes.data, w.size)
            work.submit({"w": w})
        self.assertTrue(server.result(LIMIT_S).model["w"].all())

    def test_a_server_of_built_in_models_is_refused_since_it_would_not_state_the_promises(self):
        self.reserve_address()
        self.start(os.environ["GOSSAMER"], "server", "--server.listen", self.address, "--data.clients", 1,
                   *(f"--{key}={value}" for key, value in DP_SGD.items()))
        self.refused(gossamer.ConfigError, "Gossamer's own training loop", list, self.join())

    def test_killed_sites_and_servers_release_no_more_than_their_ledgers_say(self):
        self.reserve_address()
        budget = {"privacy.target_epsilon": epsilon_of(4 * 5 + 1)}
        own = {"client.id": 0, "client.state_dir": str(self.top / "state"), **PATIENT, **budget}

        def server():
            return self.script('gossamer.serve({"w": np.zeros(8, "float32")}, address, config=config)',
                               address=self.address,
                               config=DP_SGD | budget | self.server_keys(1, 50) | {"run.resume": self.folder.exists()})

        def site(killed_at):
            return self.script("""
                steps = 0
                for work in gossamer.join(address, config=config):
                    model = work.arrays()
                    for _ in work.lots(0):
                        model["w"] += work.add_noise(model["w"])
                        print("step", flush=True)
                        if (steps := steps + 1) == killed_at:
                            os.kill(os.getpid(), signal.SIGKILL)
                    work.submit(model)
                """, address=self.address, config=own, killed_at=killed_at)

        def counted(folder):
            ledger, = folder.rglob("*ledger*")
            return 4 * (len(ledger.read_text().splitlines()) - 1)

        first = server()
        made = self.end_of(site(6), -signal.SIGKILL)[0].count("step")
        first.kill()
        first.wait()
        self.assertEqual((made, counted(self.top / "state"), counted(self.folder)), (6, 8, 8))
        second = server()
        made += self.end_of(site(0))[0].count("step")
        self.end_of(second)
        self.assertTrue(6 < made <= counted(self.top / "state") <= counted(self.folder) == 20)
        self.assertAlmostEqual(gossamer.Run(self.folder).summary["epsilon"], epsilon_of(20), 5)


if __name__ == "__main__":
    unittest.main()
