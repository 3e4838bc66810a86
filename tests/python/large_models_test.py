"""Models whose updates wait on a server's disk, and models of 16 bits.

GOSSAMER_TEST_PARAMETERS=1000000000 large_models_test.py -k killed tries a billion parameters, in 20 GB.
"""

import inspect
import json
import os
import unittest

import numpy as np

import gossamer
from federations import LIMIT_S, PATIENT, Federations

BYTES = 36_000_000  # more than a server lets wait in memory


def large_model(kind="float32"):
    return {"odd": np.ones(7, kind), "scale": np.ones(1001, np.float32),
            "w": np.zeros((1000, BYTES // 1000 // np.dtype(kind).itemsize), kind)}


def train(work):
    model = work.arrays()
    for array in model.values():
        part = array.reshape(-1)[::97]
        part += np.random.default_rng([work.client, work.round]).normal(0, 0.01, len(part)) - part / 8
    work.submit(model, examples=work.client + 1)


def memory(field):
    with open("/proc/self/status") as status:
        return 1024 * int(status.read().split(field + ":")[1].split()[0])


SHARED = f"BYTES = {BYTES}\n" + inspect.getsource(large_model) + inspect.getsource(memory)
SERVER = SHARED + """
import resource
if most_file_bytes:
    resource.setrlimit(resource.RLIMIT_FSIZE, (most_file_bytes,) * 2)
try:
    gossamer.serve(large_model(), address, config=keys, progress=False)
except gossamer.RunError as error:
    sys.exit(str(error))
print(memory("VmHWM") / BYTES)
"""
TORCH = SHARED + """
import time, torch
model = {f"layer{k}": torch.full([parameters // 50], k, dtype=getattr(torch, kind)) for k in range(50)}
model["layer0"][::97] *= 1
before = memory("VmRSS")
if "client.id" in keys:
    for work in gossamer.join(address, model, examples=1, config=keys):
        if work.round == waits_in and not os.path.exists(kind):
            print("waits", flush=True)
            while not os.path.exists(kind):
                time.sleep(0.05)
        for tensor in work.load(model).values():
            tensor[::97] += work.round * (2 * work.client + 1)
        work.submit(model)
else:
    gossamer.serve(model, address, config=keys, progress=False)
peak = memory("VmHWM")
for k, tensor in enumerate(model.values()):
    tensor[::97] -= 12
    assert tensor.min() == k == tensor.max()
print([peak, (peak - before) / parameters / 4])
"""


class LargeModels(Federations):
    def simulate(self, model, config=None, clients=3, rounds=2, function=train):
        return gossamer.simulate(function, model, examples=range(1, clients + 1), workers=0, progress=False, config=[
            self.server_keys(clients, rounds), config, {"run.out": self.top / "simulated", "run.overwrite": True}])

    def sites(self, clients, config=None, function=train):
        own = {key: value for key, value in (config or {}).items() if key.startswith("privacy.")}
        return [self.site(function, config=[own, {"client.id": k}], examples=k + 1) for k in range(clients)]

    def start_server(self, config, clients, rounds=2, most_file_bytes=None):
        self.reserve_address()
        return self.script(SERVER, address=self.address, keys={**self.server_keys(clients, rounds), **config},
                           most_file_bytes=most_file_bytes)

    def check_against_simulation(self, kind, config, function=train, clients=3):
        server = self.serve(large_model(kind), [config, {"run.overwrite": True}], clients)
        sites = self.sites(clients, config, function)
        run = server.result(LIMIT_S)
        self.check_run(run, sites, self.simulate(large_model(kind), config, clients, function=function))
        return run

    def check_run(self, run, sites, expected):
        self.assertEqual(run.summary["model_sha256"], expected.summary["model_sha256"])
        for site in sites:
            for name, array in site.result(LIMIT_S).items():
                self.assertTrue(array.tobytes() == expected.model[name].tobytes(), name)

    def check_memory(self, config, cohorts=(3, 8)):
        copies = []
        for clients in cohorts:
            server = self.start_server({**config, "run.overwrite": True}, clients)
            for site in self.sites(clients, config):
                site.result(LIMIT_S)
            copies.append(float(self.end_of(server)[0]))
        self.assertLess(copies[1], copies[0] + 1, config)

    def fleet(self, kind, parameters):
        """Kills the server in round 2 of 3. All processes check their final models. Returns their peaks in copies."""
        def start(keys, waits_in=0):
            return self.script(TORCH, address=self.address, kind=kind, parameters=parameters, keys=keys,
                               waits_in=waits_in)
        self.reserve_address()
        keys = {**self.server_keys(2, 3), "run.resume": True}
        server = start(keys)
        sites = [start({**PATIENT, "client.id": 0}, waits_in=2), start({**PATIENT, "client.id": 1})]
        self.assertEqual(sites[0].stdout.readline(), "waits\n")
        server.kill()
        server.wait()
        server = start(keys)
        (self.top / kind).touch()
        peaks, copies = zip(*(json.loads(self.end_of(one)[0]) for one in (server, *sites)))
        print(f"{kind}: {sum(peaks) / 2 ** 30:.1f} GiB; copies: {np.round(copies, 2)}")
        return copies


class Quick(LargeModels):
    def test_updates_on_disk_give_the_model_of_a_simulation(self):
        for kind in ("float32", "float16"):
            run = self.check_against_simulation(kind, {})
            for direction in ("bytes_up", "bytes_down"):
                self.assertAlmostEqual(run.summary[direction] / BYTES, 6, 2)

    def test_the_servers_memory_does_not_grow_with_the_cohort(self):
        self.check_memory({"server.journal": False})

    def test_steps_below_the_resolution_of_16_bits_add_up(self):
        def one_of_four_moves(work):
            work.submit({"w": work.arrays()["w"] + np.float16(work.client == 0)}, examples=1)
        server = self.serve({"w": np.full(5, 1024, np.float16)}, clients=4, rounds=12)
        for model in [site.result(LIMIT_S) for site in self.sites(4, None, one_of_four_moves)]:
            self.assert_equal_models(model, {"w": np.full(5, 1027, np.float16)})
        self.assertEqual(server.result(LIMIT_S).summary["bytes_up"], 48 * (96 + 10))

    def test_a_16_bit_buffer_is_the_mean_of_what_the_clients_submit(self):
        def shrinks(work):
            variance = 0.125 if work.round > 1 else 1000.5 if work.client else 1000
            work.submit({"w": work.arrays()["w"] + np.float16(1), "running_var": np.full(2, variance, np.float16)})
        model = {"w": np.ones(8, np.float16), "running_var": np.ones(2, np.float16)}
        served = [{}, {"compression.up": "fp16"}, {"privacy.secure_aggregation": "bonawitz"}]
        for config in served:
            server = self.serve(model, [config, {"run.overwrite": True}], 3)
            self.sites(3, config, shrinks)
            np.testing.assert_allclose(server.result(LIMIT_S).model["running_var"], 0.125, 0.002, err_msg=str(config))
        for config in [*served, {"sync.mode": "ssp", "sync.staleness": 0}, {"server.shards": 2},
                       {"topology.name": "tree"}, {"topology.name": "ring"}]:
            run = self.simulate(model, config, function=shrinks)
            np.testing.assert_allclose(run.model["running_var"], 0.125, 0.002, err_msg=str(config))

    def test_a_refused_update_can_be_submitted_again(self):
        def tries_twice(work):
            broken = work.arrays()
            broken["w"][-1, -1] = np.nan
            self.assertRaises(gossamer.NumberError, work.submit, broken)
            train(work)
        for kind in ("float32", "float16"):
            server = self.serve(large_model(kind), {"run.overwrite": True})
            sites = self.sites(1, None, tries_twice)
            self.check_run(server.result(LIMIT_S), sites, self.simulate(large_model(kind), clients=1))

    def test_a_killed_server_goes_on_to_the_undisturbed_model(self):
        self.fleet("bfloat16", int(os.environ.get("GOSSAMER_TEST_PARAMETERS", BYTES // 2)))

    def test_a_full_disk_ends_the_run_with_one_line_and_a_valid_checkpoint(self):
        expected = self.simulate(large_model(), clients=2)
        for has_journal in (True, False):
            config = {"server.journal": has_journal, "run.resume": True, "run.out": str(self.top / str(has_journal))}
            server = self.start_server(config, 2, rounds=1)
            self.sites(2)
            self.end_of(server)
            # The journal keeps both updates. Without it the second may take the place of the first.
            server = self.start_server(config, 2, most_file_bytes=BYTES * (3 if has_journal else 1) // 2)
            for site in self.sites(2):
                self.refused(gossamer.RunError, "at the server: cannot write", site.result, LIMIT_S)
            self.assertRegex(self.end_of(server, 1)[1], r"\Acannot write [^\n]*File too large[^\n]*\n\Z")
            rounds = set()
            resumed = self.serve(large_model(), config, 2)
            sites = self.sites(2, None, lambda work: (rounds.add(work.round), train(work)))
            self.check_run(resumed.result(LIMIT_S), sites, expected)
            self.assertEqual(rounds, {2})


if __name__ == "__main__":
    unittest.main()
