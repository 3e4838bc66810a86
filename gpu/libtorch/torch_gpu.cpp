#include "gpu/libtorch/torch_gpu.h"

#include <ATen/ATen.h>

#include <algorithm>
#include <atomic>
#include <map>
#include <mutex>

#include "gpu/libtorch/formula_runner.h"

namespace gossamer {
namespace {

class TorchGpu final : public Gpu {
 public:
  explicit TorchGpu(at::Device device)
      : device_(device), formulas_(*this, device.index(), formula_kernels()) {}

  at::Device device() const noexcept { return device_; }
  std::size_t floats_below_peak() const noexcept { return peak_ - std::min<std::size_t>(peak_, held_); }

  std::shared_ptr<float> allocate(std::size_t count) override {
    note_request(count);
    at::Tensor memory = at::empty({static_cast<std::int64_t>(count)}, at::dtype(at::kFloat).device(device_));
    held_ += count;
    return {memory.data_ptr<float>(), [this, memory, count](float*) { held_ -= count; }};
  }

  void copy(ConstFloats from, Floats to) override {
    tensor_of(to).copy_(from.gpu() == nullptr ? upload(tensor_of(from), device_) : tensor_of(from));
  }

  void apply(const Formula& formula, std::span<float* const> operands, std::size_t count) override {
    try {
      formulas_.apply(formula, operands, count);
    } catch (const c10::Error&) {
      note_request(FormulaRunner::most_temporary_floats(count));
      throw;
    }
  }

 private:
  void note_request(std::size_t count) {
    const std::size_t asked = held_ + count;
    for (std::size_t peak = peak_; peak < asked && !peak_.compare_exchange_weak(peak, asked);) {
    }
  }

  at::Device device_;
  FormulaRunner formulas_;
  std::atomic<std::size_t> held_ = 0, peak_ = 0;  // in floats
};

}  // namespace

Gpu* gpu_of(at::Device device) {
  if (device.is_cpu()) return nullptr;
  static std::mutex mutex;
  static std::map<at::DeviceIndex, TorchGpu> gpus;
  const std::scoped_lock lock(mutex);
  return &gpus.try_emplace(device.index(), device).first->second;
}

at::Tensor tensor_of(ConstFloats floats) {
  const at::Device device =
      floats.gpu() == nullptr ? at::kCPU : static_cast<TorchGpu*>(floats.gpu())->device();
  return at::for_blob(const_cast<float*>(floats.data()), {static_cast<std::int64_t>(floats.size())})
      .options(at::dtype(at::kFloat).device(device))
      .target_device(device)
      .make_tensor();
}

at::Tensor pinned_floats(std::size_t count) {
  return at::empty({static_cast<std::int64_t>(count)}, at::dtype(at::kFloat).pinned_memory(true));
}

at::Tensor upload(const at::Tensor& tensor, at::Device device) {
  if (!device.is_cuda()) return tensor.to(device);
  const at::Tensor pinned = at::empty(tensor.sizes(), tensor.options().pinned_memory(true)).copy_(tensor);
  return pinned.to(device, /*non_blocking=*/true);
}

std::size_t floats_below_peak(at::Device device) {
  return static_cast<TorchGpu*>(gpu_of(device))->floats_below_peak();
}

}  // namespace gossamer
