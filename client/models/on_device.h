#pragma once

#include <ATen/core/Tensor.h>

#include <memory>
#include <vector>

#include "core/model.h"

namespace gossamer {

// While it lasts, the model's tensors are copies on a device, without gradients at first. Only forward(),
// loss() and the tensors may be used. Each copy has its own memory, which is aligned as cuBLAS and cuDNN
// need.
//
// The threads of a process take turns at its GPU, which then holds one pass however many they are. So nothing
// may wait for another thread meanwhile.
class OnDevice {
 public:
  OnDevice(Model& model, at::Device device);
  ~OnDevice();
  OnDevice(const OnDevice&) = delete;
  OnDevice& operator=(const OnDevice&) = delete;

  // Copies one of model.tensors() back. All other changes are lost.
  void fetch(std::size_t tensor) const;

 private:
  class Turn;

  Model& model_;
  std::unique_ptr<Turn> turn_;  // null on the CPU
  std::vector<at::Tensor> host_;
};

// The generator of a GPU is this thread's during its turn.
void seed_gpu(at::Device device, std::uint64_t seed);

// A single forward pass without gradients, whose result stays on the device.
at::Tensor forward_on(at::Device device, Model& model, const at::Tensor& features);

}  // namespace gossamer
