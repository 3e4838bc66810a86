"""Many seeds of combinations.py and of the planted values."""

import unittest

import combinations_test
import planted_values_test


class Combinations(combinations_test.Combinations):
    seeds = range(21, 401)

    def workers(self, seed):
        return (1 + seed % 3,)


class PlantedValues(planted_values_test.PlantedValues):
    seeds = range(7, 101)


if __name__ == "__main__":
    unittest.main()
