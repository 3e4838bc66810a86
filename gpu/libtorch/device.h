#pragma once

#include <c10/core/Device.h>

#include "core/options.h"

namespace gossamer {

// Returns the CPU or GPU of `run.device`. Throws RunError where this machine, or this libtorch, has no such
// GPU.
at::Device device_of(const Options& options);
// The same, or the CPU if there is no such GPU: a server may share its clients' configuration.
at::Device evaluation_device(const Options& options);
// Throws libtorch's error if the process has used a GPU that no longer works.
void check_used_gpu();

}  // namespace gossamer
