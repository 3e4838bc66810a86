"""Data-parallel peers and meeting points in processes that are killed and started again."""

import json
import multiprocessing
import os
import signal
import sys
import unittest

import torch

import gossamer
from federations import LIMIT_S
from groups import PATIENT, Groups, backward, batch, joint, small_net

STEPS = 8
FORK = multiprocessing.get_context("fork")  # PyTorch is imported once


def adam(net):
    return torch.optim.Adam(net.parameters(), lr=0.01)


def flat(net):
    return torch.nn.utils.parameters_to_vector(net.parameters()).tolist()


def peer(address, environment, config, before_step, file):
    os.environ.update(environment)
    net = small_net()
    with gossamer.torch.data_parallel(net, adam(net), address, [PATIENT, config]) as optimizer:
        while True:
            with open(f"{file}.{os.getpid()}", "a") as models:
                print(json.dumps([optimizer.steps, flat(net)]), file=models)
            before_step(optimizer)
            if optimizer.steps == STEPS:
                break
            backward(net, optimizer, batch(optimizer.steps, optimizer.rank))
            optimizer.step()


def dying_at(step):
    return lambda optimizer: optimizer.steps == step and os.kill(os.getpid(), signal.SIGKILL)


class Processes(Groups):
    def peer(self, rank, world_size, config, before_step=lambda _: None, names=("RANK", "WORLD_SIZE")):
        environment = dict(zip(names, (str(rank), str(world_size))))
        process = FORK.Process(target=peer, args=(self.address, environment, config, before_step, self.top / "models"))
        process.start()
        self.addCleanup(process.kill)
        return process

    def ended(self, process, code=0):
        process.join(LIMIT_S)
        self.assertEqual(process.exitcode, code)

    def assert_as_one_process(self, ranks_at):
        """After each step all peers have one model: that of the joint batch of ranks_at(step)."""
        models = [json.loads(line) for file in self.top.glob("models.*") for line in file.read_text().splitlines()]
        net = small_net()
        optimizer = adam(net)
        for step in range(STEPS):
            backward(net, optimizer, joint(batch(step, rank) for rank in ranks_at(step)))
            optimizer.step()
            found = [torch.tensor(values) for after, values in models if after == step + 1]
            self.assertGreaterEqual(len(found), len(ranks_at(step + 1)))
            self.assert_same_bits(*found)
            self.assert_near(found[0], torch.tensor(flat(net)))

    def test_each_peer_is_killed_once_and_so_the_host_too(self):
        config = {"topology.min_peers": 3}  # the survivors wait, so no batch is lost
        peers = [self.peer(rank, 3, config, dying_at(2 + 2 * rank)) for rank in range(3)]
        for rank in range(3):
            self.ended(peers[rank], -signal.SIGKILL)
            peers[rank] = self.peer(rank, 3, config)
        for process in peers:
            self.ended(process)
        self.assert_as_one_process(lambda _: range(3))

    def with_keys(self, peers):
        """Peers without the server's secret cannot host. Returns their configurations, and a start of a host."""
        keys = gossamer.keygen(self.top / "keys", peers)

        def meeting_point():
            return self.start(sys.executable, "-m", "gossamer.meeting", self.address, "server.client_timeout_s=200",
                              *(f"{key}={value}" for key, value in keys.server.items()))
        return [own | {"security.clients": keys.server["security.clients"]} for own in keys.clients], meeting_point

    def test_the_survivors_go_on_also_with_a_new_meeting_point(self):
        configs, meeting_point = self.with_keys(3)
        paused, resumed = FORK.Semaphore(0), FORK.Event()

        def pause(optimizer):
            if optimizer.steps == 5:
                paused.release()
                resumed.wait()

        names = "OMPI_COMM_WORLD_RANK", "OMPI_COMM_WORLD_SIZE"
        peers = [self.peer(rank, 3, [configs[rank], {"topology.min_peers": 2}], before_step, names)
                 for rank, before_step in enumerate([dying_at(3), pause, pause])]
        first = meeting_point()
        self.assertTrue(paused.acquire(timeout=LIMIT_S) and paused.acquire(timeout=LIMIT_S))
        first.kill()
        first.wait()
        resumed.set()
        meeting_point()
        for process, code in zip(peers, (-signal.SIGKILL, 0, 0)):
            self.ended(process, code)
        self.assert_as_one_process(lambda step: range(0 if step < 3 else 1, 3))

    def test_ctrl_c_in_a_step_that_waits(self):
        waiting, done = FORK.Semaphore(0), FORK.Event()

        def interrupted(optimizer):
            signal.signal(signal.SIGINT, signal.default_int_handler)
            wait = optimizer._peer.wait
            optimizer._peer.wait = lambda _: (waiting.release(), wait())
            try:
                optimizer.step()
            except KeyboardInterrupt:
                self.assertEqual(optimizer.state_dict()["data_parallel"]["steps"], 0)
                self.assertRaisesRegex(gossamer.UsageError, "closed", optimizer.step)
                os._exit(130)

        first = self.peer(0, 2, {}, interrupted)
        second = self.peer(1, 2, {}, lambda _: (waiting.release(), done.wait()))
        self.assertTrue(waiting.acquire(timeout=LIMIT_S) and waiting.acquire(timeout=LIMIT_S))
        os.kill(first.pid, signal.SIGINT)
        self.ended(first, 130)
        done.set()
        self.ended(second)
        self.assert_as_one_process(lambda _: [1])


if __name__ == "__main__":
    unittest.main()
