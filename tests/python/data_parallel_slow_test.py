"""Data-parallel training: the example under its launchers, all compressors, and kills at any moment."""

import collections
import hashlib
import multiprocessing
import os
import pathlib
import random
import re
import shutil
import signal
import sys
import time
import unittest

import torch

import gossamer
from federations import LIMIT_S
from groups import PATIENT, Groups, backward, batch, free_address, small_net

EXAMPLE = pathlib.Path(__file__).resolve().parents[2] / "examples" / "python" / "data_parallel.py"


class Launchers(Groups):
    def models_under(self, *launcher):
        (self.top / "input.txt").write_text("To be, or not to be, that is the question. " * 50)
        process = self.start(*launcher, EXAMPLE, self.top, "--steps=3", f"--address={self.address}",
                             "compression.up=powersgd")
        found = dict(re.findall(r"peer (\d): model ([0-9a-f]{16})", self.end_of(process)[0]))
        self.assertEqual(sorted(found), ["0", "1"])
        self.assertEqual(found["0"], found["1"])

    def test_torchrun(self):
        host, port = self.address.removeprefix("tcp://").split(":")
        self.models_under(sys.executable, "-m", "torch.distributed.run", "--nproc_per_node=2", f"--master_addr={host}",
                          f"--master_port={int(port) + 100 + os.getpid() % 1000}", "--redirects=1", "--tee=1")

    @unittest.skipUnless(shutil.which("mpirun"), "mpirun is missing")
    def test_mpirun(self):
        self.models_under("mpirun", "--allow-run-as-root", "--oversubscribe", "-n", "2", sys.executable)


class Compressors(Groups):
    def test_all(self):
        names = [name for name in gossamer.methods("compression.up") if name not in ("none", "auto")]
        self.assert_compress([*({"compression.up": name} for name in names),
                              {"compression.up": "terngrad", "compression.all_reduce": "shared_scaler"},
                              {"compression.up": "int8", "compression.all_reduce": "gather"}])


class Latecomers(Groups):
    def test_a_peer_that_was_cut_off_keeps_the_groups_rhythm_of_local_steps(self):
        net = small_net()
        config = {"algorithm.name": "local_sgd", "client.local_steps": 3}

        def make_steps(optimizer, count):
            for _ in range(count):
                backward(net, optimizer, batch(optimizer.steps, optimizer.rank))
                optimizer.step()

        def late_peer():
            with self.wrap(net, torch.optim.SGD(net.parameters(), lr=0.01), 1, config=config) as optimizer:
                os.kill(os.getpid(), signal.SIGSTOP)
                make_steps(optimizer, 6)  # the third finds the other in synchronize()
                optimizer.synchronize()
                torch.save((optimizer.steps, net.state_dict()), self.top / "late.pt")

        meeting = self.start(sys.executable, "-m", "gossamer.meeting", self.address, "server.client_timeout_s=200")
        self.assertIn("listens", meeting.stderr.readline())
        late = multiprocessing.get_context("fork").Process(target=late_peer)
        late.start()
        self.addCleanup(late.kill)
        with self.wrap(net, torch.optim.SGD(net.parameters(), lr=0.01), 0, config=config) as optimizer:
            os.waitid(os.P_PID, late.pid, os.WSTOPPED)
            meeting.kill()
            make_steps(optimizer, 3)
            os.kill(late.pid, signal.SIGCONT)
            while optimizer.peers < 2 and late.is_alive():
                make_steps(optimizer, 1)
                optimizer.synchronize()
            make_steps(optimizer, 4)
            optimizer.synchronize()
        late.join(LIMIT_S)
        self.assert_same_bits((optimizer.steps, net.state_dict()), torch.load(self.top / "late.pt"))


def endless_peer(address, rank, config, folder):
    net = torch.nn.Sequential(torch.nn.BatchNorm1d(16), small_net(rank))
    optimizer = gossamer.torch.data_parallel(net, torch.optim.Adam(net.parameters()), address, [PATIENT, config],
                                             rank=rank, world_size=4)
    with open(folder / f"{os.getpid()}.steps", "wb", buffering=0) as file:
        while True:
            backward(net, optimizer, batch(optimizer.steps, rank))
            optimizer.step()
            if optimizer.steps % config.get("client.local_steps", 1) == 0:
                digest = hashlib.sha256(b"".join(tensor.numpy().tobytes() for tensor in net.state_dict().values()))
                file.write(f"{optimizer.steps} {digest.hexdigest()}\n".encode())


class Kills(Groups):
    def test_survivors_hold_equal_bits_after_each_step(self):
        for seed, config in enumerate([{}, {"compression.up": "powersgd", "topology.name": "all_to_all"},
                                       {"compression.up": "one_bit", "algorithm.name": "diloco",
                                        "client.local_steps": 1}]):
            with self.subTest(config):
                self.kill_at_random(random.Random(seed), config, self.top / str(seed))

    def kill_at_random(self, draws, config, folder):
        folder.mkdir()
        address = free_address()

        def start(rank):
            process = multiprocessing.get_context("fork").Process(target=endless_peer,
                                                                  args=(address, rank, config, folder))
            process.start()
            self.addCleanup(process.kill)
            return process

        def lines_of(process):
            file = folder / f"{process.pid}.steps"
            return [line.split() for line in file.read_text().split("\n")[:-1]] if file.exists() else []

        peers, everybody = [start(rank) for rank in range(4)], []
        for _ in range(12):
            deadline = time.monotonic() + LIMIT_S
            while not all(len(lines_of(process)) >= 3 for process in peers):
                self.assertTrue(time.monotonic() < deadline and all(process.is_alive() for process in peers))
                time.sleep(0.01)
            rank = draws.randrange(4)
            peers[rank].kill()
            peers[rank].join()
            everybody.append(peers[rank])
            peers[rank] = start(rank)
        for process in peers:
            process.kill()
            process.join()
        digests = collections.defaultdict(list)
        for process in everybody + peers:
            for step, digest in lines_of(process):
                digests[int(step)].append(digest)
        self.assertGreater(sum(len(found) > 1 for found in digests.values()), 12)
        self.assertEqual([step for step, found in digests.items() if len(set(found)) > 1], [])


if __name__ == "__main__":
    unittest.main()
