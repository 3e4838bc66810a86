#pragma once

#include <ATen/core/Tensor.h>

#include <memory>
#include <optional>
#include <vector>

#include "models/model.h"
#include "models/precision.h"

namespace gossamer {

// Replaces the model's tensors by copies on a device, initially without gradients, for this object's
// lifetime. Only forward(), loss() and the tensors may be used. The copies travel as one vector, in which
// each is aligned as cuBLAS and cuDNN need.
//
// The threads of a process take turns at its GPU, which so holds only one pass at a time. A thread must not
// wait for another thread while it has an OnDevice.
class OnDevice {
 public:
  // `training` is the precision of a training pass; not set for evaluation.
  OnDevice(Model& model, at::Device device, std::optional<Precision> training = std::nullopt);
  ~OnDevice();
  OnDevice(const OnDevice&) = delete;
  OnDevice& operator=(const OnDevice&) = delete;

  // Returns the part of the device's vector that holds the parameters and frozen tensors.
  at::Tensor weights() const { return weights_; }
  // Copies `tensors` from the device to the host in one transfer, together with the model's buffers, and its
  // weights if they differ from `before`. Undefined tensors stay undefined.
  std::vector<at::Tensor> copy_to_host(std::vector<at::Tensor> tensors, const at::Tensor& before) const;

 private:
  class Turn;

  Model& model_;
  std::unique_ptr<Turn> turn_;  // null on the CPU
  std::vector<at::Tensor> host_;
  at::Tensor weights_;
};

// Switches libtorch's strict deterministic mode on or off for training on a GPU. Only that mode makes the
// gradient of attention repeatable, but operators without a repeatable form then throw instead of warning.
void set_strict_determinism(bool is_strict);

// A scope in which this thread's forward passes on a GPU use bfloat16, if the precision asks for it.
class Autocast {
 public:
  explicit Autocast(Precision precision);
  ~Autocast();
  Autocast(const Autocast&) = delete;
  Autocast& operator=(const Autocast&) = delete;

 private:
  bool casts_;
};

// Runs a forward pass under Autocast, and returns its loss.
at::Tensor loss_in(Precision precision, Model& model, const at::Tensor& features, const at::Tensor& labels);

// Seeds the GPU's generator, which belongs to this thread while it has an OnDevice.
void seed_gpu(at::Device device, std::uint64_t seed);

// Runs one forward pass without gradients. The result stays on the device.
at::Tensor forward_on_device(at::Device device, Model& model, const at::Tensor& features);

}  // namespace gossamer
