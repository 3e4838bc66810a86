#pragma once

#include <cstdint>
#include <optional>

#include "core/options.h"

namespace gossamer {

struct WantedGpu {
  std::int64_t number = 0;
  bool is_named = false;  // cuda:N; otherwise the number is the process's, and wraps around the GPUs
};

// `run.device`; not set for the processor. Throws ConfigError unless it is cpu, cuda or cuda:N.
std::optional<WantedGpu> wanted_gpu(const Options& options);

// The index of the wanted GPU among so many visible ones. Throws RunError if it is not there.
int choose_gpu(const Options& options, int visible);

}  // namespace gossamer
