"""Data-parallel peers that are late, too few or stuck."""

import logging
import os
import signal
import unittest

import torch

from federations import LIMIT_S
from forked_peers import FORK, ForkedPeers, die
from groups import backward, batch, small_net, state_of


class Majorities(ForkedPeers):
    def train(self, rank, count, config, before_step=lambda _: None, is_released=False):
        net = small_net()
        optimizer = torch.optim.SGD(net.parameters(), lr=0.05)
        if is_released:
            peer = optimizer = self.wrap(net, optimizer, rank, count, config)
        else:
            peer = self.ddp(net, rank, count=count, config=config, optimizers=[optimizer])
        with peer:
            while peer.steps < 4:
                before_step(peer.steps)
                backward(net, optimizer, batch(peer.steps, rank))
                optimizer.step()
        return state_of(net)

    def fork_host(self, *arguments):
        """Returns once this peer hosts the rendezvous."""
        hosts = FORK.Event()

        def host():
            self.on_log("hosts the rendezvous", hosts)
            return self.train(*arguments)

        forked = self.fork(host)
        self.assertTrue(hosts.wait(LIMIT_S))
        return forked

    @staticmethod
    def on_log(text, event):
        handler = logging.Handler()
        handler.emit = lambda record: text in record.getMessage() and event.set()
        logging.getLogger("gossamer").setLevel(logging.INFO)
        logging.getLogger("gossamer").handlers = [handler]

    def assert_ends(self, peer, line):
        kind, message = peer.outcome()
        self.assertEqual(kind, "RunError", message)
        self.assertRegex(message, line)

    def test_a_peer_that_wakes_after_its_group_has_finished_trains_no_second_model(self):
        config = {"server.client_timeout_s": 1}
        host = self.fork_host(1, 3, config, lambda _: None, True)
        other = self.fork(self.train, 2, 3, config, lambda _: None, True)
        late = self.fork(self.train, 0, 3, config | {"client.server_timeout_s": 3},
                         lambda step: step == 2 and os.kill(os.getpid(), signal.SIGSTOP), True)
        self.assert_same_bits(host.result(), other.result())
        os.kill(late.process.pid, signal.SIGCONT)
        self.assert_ends(late, "no majority .* start peers 1, 2 again|no message from a rendezvous")

    def test_of_two_peers_the_second_waits_and_says_why(self):
        told = FORK.Event()

        def second(step):
            self.on_log("peer 1: waiting for peers: no majority", told)

        host = self.fork_host(1, 2, {"client.server_timeout_s": 2}, second)
        self.fork(self.train, 0, 2, {}, lambda step: step == 2 and die())
        self.assert_ends(host, "client.server_timeout_s = 2; start peer 0 again; with topology.min_peers")
        self.assertTrue(told.is_set())

    def test_a_minority_of_data_parallel_does_not_finish(self):
        host = self.fork_host(1, 2, {"client.server_timeout_s": 2}, lambda _: None, True)
        self.fork(self.train, 0, 2, {}, lambda step: step == 2 and die(), True)
        self.assert_ends(host, "no majority|start peer 0 again")

    def test_with_min_peers_it_goes_on(self):
        config = {"topology.min_peers": 1}
        host = self.fork_host(1, 2, config)
        self.fork(self.train, 0, 2, config, lambda step: step == 2 and die())
        host.result()

    def test_a_host_that_ends_with_an_exception_shrinks_the_group(self):
        host = self.fork_host(0, 2, {}, lambda step: 1 / (step - 2))
        other = self.fork(self.train, 1, 2, {})
        self.assertEqual(host.outcome()[0], "ZeroDivisionError")
        other.result()

    def test_a_stuck_peer_is_named_and_expelled(self):
        config, named, finished = {"topology.stuck_timeout_s": 0.5}, FORK.Event(), FORK.Event()
        host = self.fork_host(0, 2, config, lambda _: self.on_log("for the loop of peer 1", named))
        stuck = self.fork(self.train, 1, 2, config, lambda step: step == 2 and finished.wait(LIMIT_S))
        host.result()
        self.assertTrue(named.is_set())
        finished.set()
        self.assert_ends(stuck, "its loop is stuck: .* topology.stuck_timeout_s = 0.5")


if __name__ == "__main__":
    unittest.main()
