import unittest

from secure_kills import KilledFleet


class Kills(KilledFleet):
    def test_each_round_has_the_right_sum_or_none(self):
        self.run_with_kills(seed=1, clients=9, rounds=60, timeout_s=10)


if __name__ == "__main__":
    unittest.main()
