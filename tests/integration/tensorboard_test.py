#!/usr/bin/python3
"""run.tensorboard: the event file has the numbers of metrics.jsonl, each step once."""

import json
import struct
import unittest

import fleets
from event_files import fields_of, records_of, scalars_of

KEYS = "--data.clients 2 --server.checkpoint_every 4"
ON = KEYS + " --run.tensorboard true"


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


def masked(data):
    crc = crc32c(data)
    return struct.pack("<I", ((crc >> 15 | crc << 17) + 0xA282EAD8) % 2**32)


def numbers_in(value, tag=""):
    if isinstance(value, (dict, list)):
        for key, inner in value.items() if isinstance(value, dict) else enumerate(value):
            yield from numbers_in(inner, f"{tag}/{key}" if tag else key)
    elif isinstance(value, (int, float)) and tag != "round":
        yield tag.encode(), struct.pack("<f", value)


class Events(fleets.Runs):
    def events_in(self, file):
        for length, event, checksums in records_of(file.read_bytes()):
            self.assertEqual(checksums, masked(length) + masked(event))
            yield dict(fields_of(event))

    def check(self, folder, rounds):
        """Returns the event file."""
        (file,) = (file for file in folder.rglob("*tfevents*") if file.stat().st_size > 0)
        version, session, *events = self.events_in(file)
        self.assertEqual((version[3], dict(fields_of(session[7]))), (b"brain.Event:2", {1: 1}))
        self.assertEqual([event[2] for event in events], list(range(1, rounds + 1)))
        for event, line in zip(events, (folder / "metrics.jsonl").read_text().splitlines(), strict=True):
            self.assertEqual(scalars_of(event), list(numbers_in(json.loads(line))))
        self.assertIn(b"test_accuracy", events[-1][5])
        return file

    def test_the_checksum_of_this_test_is_crc32c(self):
        self.assertEqual(crc32c(b"123456789"), 0xE3069283)

    def test_rounds_after_the_last_checkpoint_are_not_doubled(self):
        folder = self.new_path()
        self.simulate(f"{ON} --run.rounds 8", folder)
        first = self.check(folder, 8)
        # As a process leaves it that is killed before its checkpoint, in the middle of a record.
        max((folder / "checkpoint").iterdir()).unlink()
        (folder / "summary.json").unlink()
        first.write_bytes(first.read_bytes()[:-9])
        self.simulate(f"{ON} --run.rounds 6 --run.resume", folder)
        self.assertGreater(self.check(folder, 6).name, first.name)
        self.assertTrue(first.exists(), "a TensorBoard that is watching still needs it")

    def test_it_can_begin_with_a_resumed_run_and_goes_with_an_overwritten_one(self):
        folder = self.new_path()
        self.simulate(f"{KEYS} --run.rounds 2", folder)
        self.assertEqual(list(folder.glob("*tfevents*")), [])
        foreign = folder / "events.out.tfevents.1.laptop"
        foreign.touch()
        self.simulate(f"{ON} --run.rounds 4 --run.resume", folder)
        self.check(folder, 4)
        self.simulate(f"{KEYS} --run.rounds 1 --run.overwrite", folder)
        self.assertEqual(list(folder.glob("*tfevents*")), [foreign])

    def test_peers_under_mpirun(self):
        folder = self.new_path()
        self.train(2, f"{ON} --run.rounds 3 --topology.name ring", folder)
        self.check(folder, 3)

    def test_a_server_whose_clients_do_not_have_the_key(self):
        folder, address = self.new_path(), fleets.address_of(self.free_port())
        self.finish(self.start("server", f"{ON} --run.rounds 3 --run.out {folder} --server.listen {address}"),
                    self.start("clients", f"{KEYS} --run.rounds 3 --ids 0-1 --server.connect {address}"))
        self.check(folder, 3)


if __name__ == "__main__":
    unittest.main()
