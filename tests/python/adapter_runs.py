"""Data and simulations for the tests of the frameworks' adapters."""

import importlib.util
import unittest

import numpy as np

import gossamer
from federations import Federations
from gossamer import adapters

X = np.random.default_rng(1).normal(size=(3, 12, 4))


def needs(package):
    return unittest.skipUnless(importlib.util.find_spec(package), f"{package} is not installed")


def filled(model, value, layout):
    return adapters.write(model, layout, lambda hosts: [host.fill(value) for host in hosts])


class Simulations(Federations):
    def setUp(self):
        super().setUp()
        gossamer.log.warn_once.cache_clear()

    def simulate(self, train, model, workers=0, rounds=2, config={}):
        folder = self.top / str(len(list(self.top.iterdir())))
        return gossamer.simulate(train, model, examples=[1, 1, 1], workers=workers, progress=False,
                                 config={"run.rounds": rounds, "cohort.fraction": 1, "run.out": str(folder), **config})
