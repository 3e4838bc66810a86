#pragma once

#include <functional>

#include "cli/bench/gloo.h"

namespace gossamer {

// Returns an all-reduce of two ranks over one bare TCP connection on loopback, as the baseline for a ring
// over ZeroMQ. `share` passes rank 0's port to rank 1. Throws RunError if a system call fails.
SumInPlace make_socket_all_reduce(Rank self, const std::function<int(int port)>& share);

}  // namespace gossamer
