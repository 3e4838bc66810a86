#pragma once

#include <cstdint>
#include <optional>

#include "core/options.h"

namespace gossamer {

struct WantedGpu {
  std::int64_t number = 0;
  bool is_named = false;  // given as cuda:N; otherwise `number` is the process's, modulo the GPU count
};

// Parses `run.device`; not set for the CPU. Throws ConfigError unless it is cpu, cuda or cuda:N.
std::optional<WantedGpu> wanted_gpu(const Options& options);

// Returns the index of the wanted GPU among `visible` GPUs. Throws RunError if it does not exist.
int choose_gpu(const Options& options, int visible);

}  // namespace gossamer
