#pragma once

#include <ATen/core/Tensor.h>

#include <memory>
#include <vector>

#include "core/floats.h"
#include "gpu/libtorch/padded_layout.h"

namespace gossamer {

// Makes a model's tensors views into one vector on a GPU, without gradients, for this object's lifetime.
// Afterwards they have their former memory again, which nothing has changed.
class GpuModel {
 public:
  // `tensors` are the first ones of the layout.
  GpuModel(std::vector<at::Tensor> tensors, std::shared_ptr<const PaddedLayout> layout, FloatVector values);
  // The same with a copy of the tensors' own values.
  GpuModel(const std::vector<at::Tensor>& tensors, const ParameterLayout& layout, at::Device device);
  ~GpuModel();
  GpuModel(const GpuModel&) = delete;
  GpuModel& operator=(const GpuModel&) = delete;

  Floats values() const noexcept { return values_.floats(); }
  // The tensors become views into other floats of the layout; with values(), into their own again.
  void view_into(Floats values);
  // Brings the tensors back into values() whose memory a pass has replaced, as a module in C++ may do.
  void collect_strays();

 private:
  void replace_memory(const std::vector<at::Tensor>& by);

  std::vector<at::Tensor> tensors_;
  std::shared_ptr<const PaddedLayout> layout_;
  FloatVector values_;
  std::vector<at::Tensor> on_host_, on_gpu_;  // the memory of each tensor
};

}  // namespace gossamer
