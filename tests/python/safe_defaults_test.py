"""With default settings, simulate(), serve() and join() lose no result and no state."""

import shutil
import time
import unittest

import numpy as np

import gossamer
from federations import LIMIT_S, PRIVATE, Federations, add_one, small_model


def count_rounds(work):
    work.state["rounds"] = work.state.get("rounds", 0) + 1
    work.submit({name: array + np.float32(work.state["rounds"]) for name, array in work.arrays().items()}, examples=1)


class SafeDefaults(Federations):
    def simulate(self, train, config=None, model=None, **named):
        keys = {"run.out": self.folder, "run.rounds": 3, "cohort.fraction": 1, "run.resume": True}
        return gossamer.simulate(train, model or small_model(), examples=[1, 1], workers=0, progress=False,
                                 config=[keys, config], **named)

    def saved_rounds(self):
        return [int(path.stem.removeprefix("round-")) for path in self.folder.glob("checkpoint/*.ckpt")]

    def test_a_finished_simulation_returns_its_result(self):
        first = self.simulate(count_rounds)
        again = self.simulate(self.fail)
        self.assertEqual((again.summary, again.state(1)), (first.summary, {"rounds": 3}))
        shutil.rmtree(self.folder / "checkpoint")
        again = self.simulate(self.fail)
        self.assertEqual(again.summary, first.summary)
        np.testing.assert_array_equal(again.model["w"], small_model()["w"] + 6)
        self.assertRaisesRegex(gossamer.FileError, "no checkpoint", again.state, 1)

    def test_a_finished_server_needs_no_clients_and_tells_those_that_come(self):
        server = self.serve(small_model(), {"run.resume": True})
        self.site()
        first = server.result(LIMIT_S)
        shutil.rmtree(self.folder / "checkpoint")
        server = self.serve(small_model(), {"run.resume": True})
        self.assertEqual(self.site(self.fail).result(LIMIT_S)["b"].tolist(), [2, 2])
        server.result(LIMIT_S)
        again = self.serve(small_model(), {"run.resume": True, "server.client_timeout_s": 1}).result(LIMIT_S)
        self.assertEqual((again.summary, again.model["b"].tolist()), (first.summary, [2, 2]))

    def test_a_simulation_saves_by_time_without_another_result(self):
        def slow(work):
            time.sleep(1 if (work.client, work.round) == (0, 1) else 0)
            count_rounds(work)

        def records(run):
            return [(one["bytes_up"], one["bytes_control"], one["time_s"]) for one in run.records], run.model_sha256

        for topology in "parameter_server", "gossip":
            config = {"topology.name": topology, "run.eval_every": 3, "run.resume": False, "run.overwrite": True}
            timed = records(self.simulate(slow, config))
            self.assertLess(min(self.saved_rounds()), 3)
            self.assertEqual(records(self.simulate(count_rounds, [config, {"server.checkpoint_every": 10}])), timed)
            self.assertEqual(self.saved_rounds(), [3])

    def test_a_server_saves_by_time_and_keeps_its_idle_sites(self):
        saved = set()

        def slow(work):
            saved.update(self.saved_rounds())
            time.sleep(1)
            add_one(work)

        server = self.serve(small_model(), {"cohort.fraction": 0.1}, clients=10, rounds=7)
        sites = [self.site(slow) for _ in range(10)]
        self.assertIsNone(server.result(LIMIT_S).summary["faults"])
        self.assertEqual({site.result(LIMIT_S)["b"][0] for site in sites}, {7})
        self.assertGreaterEqual(len(saved), 1)

    def test_a_restarted_loop_keeps_its_state(self):
        for config in {"client.id": 0}, {}:
            server = self.serve(small_model(), {"run.overwrite": True, "server.client_timeout_s": 8}, rounds=4)
            site = self.script("""
                for work in gossamer.join(address, config=config):
                    if work.round == 3:
                        os.kill(os.getpid(), signal.SIGKILL)
                    work.state["rounds"] = work.round
                    work.submit(work.arrays(), examples=1)
                """, address=self.address, config=config)
            self.end_of(site, -9)
            seen = []
            self.site(lambda work: (seen.append(dict(work.state)), add_one(work)), config=config).result(LIMIT_S)
            server.result(LIMIT_S)
            self.assertEqual(seen[0], {"rounds": 2})

    def test_a_private_loop_must_not_change_batch_norm(self):
        def changing(name):
            return lambda work: work.submit({**work.arrays(), name: work.arrays()[name] + 1})

        config = [PRIVATE, {"run.resume": False, "run.overwrite": True}]
        for name in "bn.running_mean", "0002.moving_mean", "bn.mean":
            model, roles = {"w": np.zeros(2, np.float32), name: np.zeros(2, np.float32)}, {name: "buffer"}
            self.simulate(changing("w"), config, model, roles=roles)
            with self.assertRaisesRegex(gossamer.ConfigError, "batch norm"):
                self.simulate(changing(name), config, model, roles=roles)


if __name__ == "__main__":
    unittest.main()
