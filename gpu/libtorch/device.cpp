#include "gpu/libtorch/device.h"

#include <ATen/Context.h>
#include <ATen/ops/ones.h>
#include <torch/cuda.h>
#include <torch/version.h>

#include <atomic>
#include <mutex>

#include "core/error.h"
#include "core/logging.h"
#include "gpu/choice.h"

namespace gossamer {
namespace {

// By default cuDNN may add in any order, and newer GPUs multiply with 10 bits of a float.
void make_gpus_repeatable() {
  at::Context& context = at::globalContext();
  context.setBenchmarkCuDNN(false);
  context.setDeterministicCuDNN(true);
  context.setAllowTF32CuDNN(false);
  context.setAllowTF32CuBLAS(false);
  context.setDeterministicAlgorithms(true, true);  // an operator without a repeatable form only warns
#if TORCH_VERSION_MAJOR * 100 + TORCH_VERSION_MINOR >= 202
  context.setDeterministicFillUninitializedMemory(false);
#endif
}

// Negative until the process has one.
std::atomic<int>& used_gpu() {
  static std::atomic<int> gpu = -1;
  return gpu;
}

}  // namespace

at::Device device_of(const Options& options) {
  if (!wanted_gpu(options)) return at::kCPU;
  const int gpu = choose_gpu(options, static_cast<int>(torch::cuda::device_count()));
  static std::once_flag once;
  std::call_once(once, make_gpus_repeatable);
  if (used_gpu().exchange(gpu) != gpu)
    log_info("this process computes on the GPU cuda:" + std::to_string(gpu));
  return {at::kCUDA, static_cast<at::DeviceIndex>(gpu)};
}

at::Device evaluation_device(const Options& options) {
  try {
    return device_of(options);
  } catch (const RunError&) {
    log_info("run.device = " + options.text("run.device") +
             ": this process has no such GPU, and evaluates on the CPU");
    return at::kCPU;
  }
}

void check_used_gpu() {
  if (const int gpu = used_gpu(); gpu >= 0)
    static_cast<void>(at::ones({1}, at::Device(at::kCUDA, static_cast<at::DeviceIndex>(gpu))).item<float>());
}

}  // namespace gossamer
