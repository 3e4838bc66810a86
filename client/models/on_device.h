#pragma once

#include <ATen/core/Tensor.h>

#include <memory>
#include <optional>
#include <vector>

#include "client/precision.h"
#include "core/model.h"

namespace gossamer {

// While it lasts, the model's tensors are copies on a device, without gradients at first. Only forward(),
// loss() and the tensors may be used. The copies travel as one vector, in which each is aligned as cuBLAS and
// cuDNN need.
//
// The threads of a process take turns at its GPU, which then holds one pass however many they are. So nothing
// may wait for another thread meanwhile.
class OnDevice {
 public:
  // `training`: its precision; not set for evaluation.
  OnDevice(Model& model, at::Device device, std::optional<Precision> training = std::nullopt);
  ~OnDevice();
  OnDevice(const OnDevice&) = delete;
  OnDevice& operator=(const OnDevice&) = delete;

  // The part of that vector with the parameters and frozen tensors.
  at::Tensor weights() const { return weights_; }
  // Copies these tensors of the device to the host at once, and the model's buffers with them. So are its
  // weights, if they differ from `before`. Undefined tensors stay so.
  std::vector<at::Tensor> fetch(std::vector<at::Tensor> tensors, const at::Tensor& before) const;

 private:
  class Turn;

  Model& model_;
  std::unique_ptr<Turn> turn_;  // null on the CPU
  std::vector<at::Tensor> host_;
  at::Tensor weights_;
};

// From now on, training on a GPU uses libtorch's strict deterministic mode, or no longer. Only in that mode
// is the gradient of attention repeatable, but operators without a repeatable form throw instead of warning.
void train_strictly(bool is_strict);

// While it lasts, this thread's forward passes on a GPU use bfloat16, if the precision asks for it.
class Autocast {
 public:
  explicit Autocast(Precision precision);
  ~Autocast();
  Autocast(const Autocast&) = delete;
  Autocast& operator=(const Autocast&) = delete;

 private:
  bool casts_;
};

// A forward pass and its loss, under Autocast.
at::Tensor loss_in(Precision precision, Model& model, const at::Tensor& features, const at::Tensor& labels);

// The generator of a GPU is this thread's during its turn.
void seed_gpu(at::Device device, std::uint64_t seed);

// A single forward pass without gradients, whose result stays on the device.
at::Tensor forward_on(at::Device device, Model& model, const at::Tensor& features);

}  // namespace gossamer
