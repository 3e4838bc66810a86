"""A few seeds of combinations.py."""

import collections
import unittest

import combinations


class Combinations(unittest.TestCase):
    seeds = range(1, 21)

    def workers(self, seed):
        return (2,) if seed % 5 == 0 else ()  # their start costs more than all other runs of a seed

    def test_each_draw_is_refused_or_gives_one_model(self):
        counts = collections.Counter()
        for seed in self.seeds:
            with self.subTest(seed=seed):
                combinations.check(seed, counts, self.workers(seed))
        print(dict(counts))
        # An oracle whose draws are all refused would find nothing.
        for count, share in (("ran", 2), ("resumed to the same model", 4), ("served to the same model", 10)):
            self.assertGreaterEqual(counts[count], len(self.seeds) / share, count)


if __name__ == "__main__":
    unittest.main()
