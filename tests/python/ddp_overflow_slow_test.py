"""ddp_overflow_test.py with each compressor."""

import unittest

import ddp_overflow_test
import gossamer


class EachCompressor(ddp_overflow_test.Overflows):
    compressors = sorted(set(gossamer.methods("compression.up")) - {"none", "auto", "esgd"})


if __name__ == "__main__":
    unittest.main()
