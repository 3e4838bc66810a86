#pragma once

#include <c10/core/Device.h>

#include <cstdint>
#include <memory>
#include <optional>

#include "gpu/precision.h"

namespace gossamer {

// The threads of a process take turns at its GPU, whose precision, determinism and generator libtorch keeps
// per process. Turns may nest. A thread must not wait for another thread during its turn.
class GpuTurn {
 public:
  // `training` is the precision of a training pass; not set for exact float32.
  explicit GpuTurn(at::Device device, std::optional<Precision> training = std::nullopt);
  ~GpuTurn();
  GpuTurn(const GpuTurn&) = delete;
  GpuTurn& operator=(const GpuTurn&) = delete;

 private:
  class Held;
  std::unique_ptr<Held> held_;  // null on the CPU
};

// Switches libtorch's strict deterministic mode on or off for training on a GPU. Only that mode makes the
// gradient of attention repeatable, but operators without a repeatable form then throw instead of warning.
void set_strict_determinism(bool is_strict);

// Seeds the GPU's generator, which belongs to this thread during its turn.
void seed_gpu(at::Device device, std::uint64_t seed);

}  // namespace gossamer
