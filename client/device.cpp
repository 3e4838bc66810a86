#include "client/device.h"

#include <ATen/Context.h>
#include <ATen/Parallel.h>
#include <ATen/core/grad_mode.h>
#include <ATen/ops/conv2d.h>
#include <ATen/ops/from_blob.h>
#include <ATen/ops/mm.h>
#include <ATen/ops/ones.h>
#include <torch/cuda.h>
#include <torch/version.h>

#include <atomic>
#include <mutex>
#include <utility>

#include "client/descriptions.h"
#include "core/error.h"
#include "core/logging.h"
#ifdef GOSSAMER_HAVE_CUDA
#include "gpu/cuda/encoder.h"
#endif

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

class TensorFloats final : public DeviceFloats {
 public:
  explicit TensorFloats(at::Tensor values) : values_(std::move(values)) {
    if (values_.is_cuda()) torch::cuda::synchronize(values_.device().index());
  }
  std::size_t size() const noexcept override { return static_cast<std::size_t>(values_.numel()); }
  const float* address() const noexcept override { return address_; }
  void read(std::size_t begin, std::span<float> out) const override {
    const at::NoGradGuard no_grad;
    const auto count = static_cast<std::int64_t>(out.size());
    at::from_blob(out.data(), {count}, at::kFloat)
        .copy_(values_.narrow(0, static_cast<std::int64_t>(begin), count));
  }

 private:
  at::Tensor values_;
  const float* address_ = values_.data_ptr<float>();
};

}  // namespace

at::Device device_of(const Options& options) {
  if (!wanted_gpu(options)) return at::kCPU;
  const int gpu = choose_gpu(options, static_cast<int>(torch::cuda::device_count()));
  static std::once_flag once;
  std::call_once(once, make_gpus_repeatable);
  if (used_gpu().exchange(gpu) != gpu) log_info("this process computes on the GPU cuda:" + std::to_string(gpu));
  return {at::kCUDA, static_cast<at::DeviceIndex>(gpu)};
}

at::Device evaluation_device(const Options& options) {
  try {
    return device_of(options);
  } catch (const RunError&) {
    log_info("run.device = " + options.text("run.device") + ": this process has no such GPU, and evaluates on the CPU");
    return at::kCPU;
  }
}

void check_used_gpu() {
  if (const int gpu = used_gpu(); gpu >= 0)
    static_cast<void>(at::ones({1}, at::Device(at::kCUDA, static_cast<at::DeviceIndex>(gpu))).item<float>());
}

std::unique_ptr<DeviceEncoder> make_device_encoder(const Options& options, std::size_t floats) {
  const at::Device device = device_of(options);
  if (device.is_cpu()) return nullptr;
#ifdef GOSSAMER_HAVE_CUDA
  if (!cuda::has_kernels(options)) return nullptr;
  try {
    cuda::use_device(device.index());
    cuda::try_kernels();
  } catch (const RunError& error) {
    static std::once_flag once;
    std::call_once(once, log_warning,
                   "the compression kernels cannot run on " + device.str() + " (" + error.what() +
                       "), so the CPU compresses, to the same bits; build them with an nvcc and "
                       "CMAKE_CUDA_ARCHITECTURES that fit this GPU and its driver");
    return nullptr;
  }
  return cuda::make_encoder(options, floats);
#else
  static_cast<void>(floats);
  return nullptr;
#endif
}

std::shared_ptr<const DeviceFloats> as_device_floats(at::Tensor values) {
  return std::make_shared<TensorFloats>(std::move(values));
}

void use_torch_once() {
  const at::NoGradGuard no_grad;  // autograd must not begin before a fork
  at::set_num_threads(1);
  const at::Tensor images = at::ones({2, 1, 8, 8});
  static_cast<void>(at::mm(at::ones({8, 8}), at::ones({8, 8})).sum().item<float>());
  static_cast<void>(at::conv2d(images, at::ones({2, 1, 3, 3})).relu().sum().item<float>());
}

}  // namespace gossamer
