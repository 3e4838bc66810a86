import unittest

from secure_kills import KilledFleet


class Kills(KilledFleet):
    def test_thirty_clients(self):
        self.run_with_kills(seed=2, clients=30, rounds=50, timeout_s=10)


if __name__ == "__main__":
    unittest.main()
