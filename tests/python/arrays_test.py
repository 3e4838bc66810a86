"""Dicts of NumPy arrays, the compressors, the accountant, and the package's import."""

import os
import subprocess
import sys
import unittest

import numpy as np

import gossamer
from federations import Federations, small_model
from gossamer import adapters
from gossamer.config import settings_of
from gossamer.layout import Layout, Spec, float32_to_bfloat16, bfloat16_to_float32


def count_up(hosts):
    for k, host in enumerate(hosts):
        host.reshape(-1)[:] = np.arange(host.size) + 10 * k


class Dicts(Federations):
    def test_roles(self):
        model = {name: np.zeros(1, np.float32) for name in ("w", "bn.running_var", "base[0]", "base.1", "base.2")}
        model["count"] = np.int64(0)
        layout = adapters.describe(model, {"base.*": "frozen", "base[0]": "frozen", "*.2": "buffer"})
        self.assertEqual([spec.role for spec in layout.specs],
                         ["parameter", "buffer", "frozen", "frozen", "buffer", "buffer"])
        self.refused(gossamer.UsageError, "'bias' matches no tensor", adapters.describe, model, {"bias": "buffer"})
        self.refused(gossamer.UsageError, "expected one of parameter", adapters.describe, model, {"w": "fixed"})

    def test_unsupported_types(self):
        for dtype in (complex, object, ">f4", "U1"):
            self.refused(gossamer.TensorError, "tensor w: type", adapters.describe, {"w": np.zeros(1, dtype)})

    def test_arrays_are_written_in_place_if_they_can_be(self):
        whole, twice, fixed = np.zeros((3, 4), np.float32), np.zeros(2, np.float32), np.zeros(2, np.float16)
        fixed.flags.writeable = False
        model = {"strided": whole.T[::2], "first": twice, "second": twice, "fixed": fixed, "scalar": np.float64(0),
                 "empty": np.zeros((0, 2), np.float32)}
        layout = adapters.describe(model)
        self.assertIs(adapters.write(model, layout, count_up), model)
        expected = layout.empty()
        count_up(expected)
        self.assert_equal_models(model, layout.named(expected))
        np.testing.assert_array_equal(whole[:, 2], [3, 4, 5])
        self.assertIs(model["first"], twice)
        self.assertFalse(fixed.any())
        for host, wanted in zip(adapters.read(model, layout), expected, strict=True):
            self.assertEqual((host.flags.c_contiguous, host.shape, host.tobytes()),
                             (True, wanted.shape, wanted.tobytes()))

    def test_float32_stands_for_bfloat16(self):
        bits = np.arange(2 ** 16, dtype=np.uint16)
        is_number = ~np.isnan(bfloat16_to_float32(bits))
        np.testing.assert_array_equal(float32_to_bfloat16(bfloat16_to_float32(bits))[is_number], bits[is_number])
        values = np.array([1 + 2 ** -8, 1 + 3 * 2 ** -8, 1 + 2 ** -8 + 2 ** -20, 0], np.float32)
        values.view(np.uint32)[3] = 0xFFFFFFFF
        np.testing.assert_array_equal(bfloat16_to_float32(float32_to_bfloat16(values)),
                                      [1, 1 + 2 ** -6, 1 + 2 ** -7, np.nan])
        layout, model = Layout([Spec("w", "bfloat16", "parameter", ())]), {"w": np.zeros((), np.float32)}
        adapters.write(model, layout, lambda hosts: hosts[0].fill(0x4040))
        self.assertEqual((model["w"], adapters.read(model, layout)), (3, [0x4040]))
        gossamer.log.warn_once.cache_clear()
        with self.assertNoLogs("gossamer"):
            adapters.read(model, layout)
        with self.assertLogs("gossamer") as log:
            for _ in range(2):
                self.assertEqual(adapters.read({"w": np.array(3.001, np.float32)}, layout), [0x4040])
        self.assertEqual(["start the run with a float32 model" in line for line in log.output], [True])


class Tools(Federations):
    def test_settings(self):
        config = [None, {"a": {"b": np.True_, "c": [1, 2.5]}, "d": self.top, "e": np.int8(3)}, "run.ini"]
        self.assertEqual(settings_of(config), ["a.b=true", "a.c=1,2.5", f"d={self.top}", "e=3", "config=run.ini"])

    def test_one_bit_keeps_its_residual(self):
        update = {"w": np.random.default_rng(0).standard_normal(100_000, np.float32)}
        sender, receiver = (gossamer.Compressor("one_bit", update) for _ in range(2))
        payload = sender.encode(update)
        self.assertGreater(update["w"].nbytes / len(payload), 25)
        decoded = receiver.decode(payload)["w"]
        np.testing.assert_array_equal(decoded > 0, update["w"] > 0)
        np.testing.assert_allclose(decoded + sender.state, update["w"], atol=1e-6)
        receiver.state = sender.state
        self.assertEqual(receiver.encode(update), second := sender.encode(update))
        self.assertNotEqual(second, payload)
        self.refused(gossamer.NumberError, "", receiver.decode, payload[:-1])
        self.refused(gossamer.UsageError, "expected 100000 finite numbers", setattr, sender, "state", np.zeros(3))
        self.refused(gossamer.TensorError, "tensor b", sender.encode, small_model())
        self.refused(gossamer.ConfigError, "one_bit", gossamer.Compressor, "onebit", update)

    def test_every_compressor_keeps_the_direction_of_an_update(self):
        update = {"w": np.random.default_rng(1).standard_normal((64, 64), np.float32)}
        names = gossamer.methods("compression.up").keys() - {"auto"}  # it needs a run
        self.assertGreaterEqual(len(names), 18)
        for name in sorted(names):
            with self.subTest(name):
                compressor = gossamer.Compressor(name, update)
                decoded = compressor.decode(compressor.encode(update, loss=1))
                self.assertGreater(np.vdot(decoded["w"], update["w"]), 0)
        self.refused(gossamer.ConfigError, "compression.up", gossamer.methods, "compression")

    def test_the_accountant_agrees_with_the_program(self):
        flags = {"sampling_rate": 0.1, "noise_multiplier": 1, "steps": 100, "delta": 1e-5}
        printed = self.end_of(self.start(os.environ["GOSSAMER"], "account", *(
            word for name, value in flags.items() for word in (f"--{name}", value))))[0]
        spent = gossamer.account(**flags)
        self.assertAlmostEqual(spent.epsilon, float(printed.split()[-1]), places=6)
        self.assertIn(spent.explanation.splitlines()[0], printed)
        needed = gossamer.account(**{**flags, "noise_multiplier": None}, target_epsilon=spent.epsilon)
        self.assertAlmostEqual(needed.noise_multiplier, 1, places=2)
        self.refused(gossamer.ConfigError, "sampling_rate", gossamer.account, **{**flags, "sampling_rate": 2})

    def test_the_import_loads_no_framework_and_no_library(self):
        check = ("import gossamer, sys; print(*{'torch', 'jax', 'flwr', 'pandas', 'matplotlib'} & set(sys.modules)); "
                 "[getattr(gossamer, name) for name in gossamer.__all__]; gossamer.join(None)")
        done = subprocess.run([sys.executable, "-c", check], capture_output=True, text=True,
                              env={**os.environ, "GOSSAMER_LIBRARY": str(self.top / "absent.so")})
        self.assertEqual(done.stdout, "\n")
        self.assertRegex(done.stderr, "FileError: .*absent.so.*set GOSSAMER_LIBRARY\n$")
        self.assertRegex(gossamer.__version__, r"^\d+\.\d+")


if __name__ == "__main__":
    unittest.main()
