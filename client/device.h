#pragma once

#include <ATen/core/Tensor.h>

#include <cstddef>
#include <memory>

#include "client/descriptions.h"
#include "compression/device_encoder.h"
#include "core/device_floats.h"
#include "core/options.h"

namespace gossamer {

// `run.device`: where clients make their steps, and compress what comes of them before it is copied here.

// Throws RunError where this machine, or this libtorch, has no such device.
at::Device device_of(const Options& options);
// The same, or the CPU if there is no such device: a server may share its clients' configuration.
at::Device evaluation_device(const Options& options);
// Throws libtorch's error if the process has used a GPU that no longer works.
void check_used_gpu();

// What compresses updates of so many floats there; null where that is done here: on the processor, for
// methods without kernels, and with a warning if this GPU cannot run them. Throws as device_of().
std::unique_ptr<DeviceEncoder> make_device_encoder(const Options& options, std::size_t floats);

// A 1-D tensor as the vector of an update. What was begun on its device is waited for.
std::shared_ptr<const DeviceFloats> as_device_floats(at::Tensor values);

// Runs a few operations of libtorch, with one thread and without autograd. Processes that are forked afterwards share
// what libtorch sets up at its first ones.
void use_torch_once();

}  // namespace gossamer
