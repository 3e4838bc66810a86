"""library.py against gossamer.h: the structures, and the codes of errors."""

import ctypes
import pathlib
import pickle
import re
import subprocess
import unittest

import numpy as np

import gossamer
from gossamer import adapters, library
from gossamer.peer import ADOPTED, ASKED, Peer, peer_settings, reword_rank_errors
from gossamer.torch import stage_calls
from groups import Groups

HEADER = pathlib.Path(__file__).resolve().parents[2] / "engine/c/gossamer.h"


class Structures(unittest.TestCase):
    def test_each_has_the_size_and_the_fields_of_the_header(self):
        mirrors = {"gossamer" + re.sub("(?=[A-Z])", "_", name[1:]).lower(): one
                   for module in (library, stage_calls) for name, one in vars(module).items()
                   if isinstance(one, type) and issubclass(one, ctypes.Structure)}
        self.assertCountEqual(mirrors, re.findall(r"typedef struct (\w+) \{", HEADER.read_text()))
        claims = []
        for name, mirror in mirrors.items():
            zeros = ", ".join("0" * len(mirror._fields_))  # a field in the padding lacks its initializer
            claims.append(f"sizeof(({name}){{{zeros}}}) == {ctypes.sizeof(mirror)}")
            for field, kind in mirror._fields_:
                member = f"(({name}*)0)->{field}"
                claims += [f"offsetof({name}, {field}) == {getattr(mirror, field).offset}",
                           f"sizeof({member}) == {ctypes.sizeof(kind)}",
                           f"_Generic({member}, double: 1, default: 0) == {kind is ctypes.c_double:d}"]
        compiled = subprocess.run(["cc", "-fsyntax-only", "-Wextra", "-Werror", "-include", HEADER, "-xc", "-"],
                                  input="".join(f'_Static_assert({claim}, "{claim}");\n' for claim in claims),
                                  capture_output=True, text=True)
        self.assertEqual(compiled.returncode, 0, compiled.stderr)


def addresses(arrays):
    return [array.ctypes.data for array in arrays]


class Codes(Groups):
    def failure(self, kind, call, *arguments, **named):
        with self.assertRaises(kind) as caught:
            call(*arguments, **named)
        error = pickle.loads(pickle.dumps(caught.exception))
        return error._code, error._subject

    def joined(self, rank=0, size=1, count=0):
        model = {"w": np.zeros(3, np.float32), "n": np.array([count])}
        arrays = list(model.values())
        peer = Peer(peer_settings(self.address, None, rank, size), adapters.describe(model), arrays, "")
        self.addCleanup(peer.close)
        while (event := peer.wait().event) == ASKED:
            peer.give_state(addresses(arrays), b"")
        if event == ADOPTED:
            peer.load(addresses(arrays), ())
        return peer, arrays

    def test_a_number_names_its_tensor_and_the_next_error_does_not(self):
        self.assertEqual(self.failure(gossamer.NumberError, self.joined, count=2**40), ("tensor", "n"))
        peer, model = self.joined()
        gradient = np.full(3, np.inf, np.float32)
        step = peer.start, addresses(model), addresses([gradient]), 1, 0, ""
        self.assertEqual(self.failure(gossamer.NumberError, *step), ("gradient", "w"))
        gradient[:], model[1][:] = 0, 2**40
        self.assertEqual(self.failure(gossamer.NumberError, *step), ("tensor", "n"))
        self.assertEqual(self.failure(gossamer.UsageError, peer.load, (), ()), ("", ""))
        self.assertEqual((gossamer.Error()._code, gossamer.Error()._subject), ("", ""))

    def test_an_expelled_peer_names_the_term(self):
        def step(rank):
            peer, model = self.joined(rank, 2)
            peer.start(addresses(model), addresses(model[:1]), 1, 0, f"a = 1\nthe rate[0] = x = {rank}")
            return peer.wait()
        self.assertEqual(self.failure(gossamer.RunError, self.futures(step)[1].result), ("differs", "the rate[0]"))

    def test_a_setting_is_refused_or_not_set(self):
        self.assertEqual(self.failure(gossamer.ConfigError, self.joined, 5, 2), ("setting", "client.id"))
        self.assertEqual(self.failure(gossamer.ConfigError, self.joined, None, 2), ("unset", "client.id"))
        self.assertEqual(self.failure(gossamer.ConfigError, self.joined, 0, None), ("unset", "data.clients"))
        for rank, text in (None, "pass rank and world_size"), (5, "expected 0 to 1"):
            with self.assertRaisesRegex(gossamer.ConfigError, text), reword_rank_errors():
                self.joined(rank, 2)


if __name__ == "__main__":
    unittest.main()
