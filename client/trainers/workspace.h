#pragma once

#include <ATen/core/Tensor.h>

#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "core/floats.h"
#include "core/options.h"
#include "gpu/libtorch/padded_layout.h"
#include "gpu/precision.h"
#include "models/model.h"

namespace gossamer {

// Where a trainer's vectors lie during a round. On the CPU they are the host's own floats, and nothing is
// copied. On a GPU they are copies in a PaddedLayout, which live from open() to close(). A vector begins like
// the model's; offsets and counts of arguments are the host's. Not thread-safe.
class Workspace {
 public:
  // `model` outlives this object. Throws like device_of().
  Workspace(const Options& options, Model& model);
  ~Workspace();
  Workspace(const Workspace&) = delete;
  Workspace& operator=(const Workspace&) = delete;

  Model& model() const noexcept { return model_; }
  at::Device device() const noexcept { return device_; }
  Precision precision() const noexcept { return precision_; }
  // Null for the CPU.
  Gpu* gpu() const noexcept { return gpu_; }
  // The model's tensors, with their offsets in this place.
  std::span<const TensorSpec> tensors() const noexcept;

  // Gives the model these weights. A trainer has the GPU to itself until close(), unless it
  // `waits_for_peers`.
  void open(std::span<const float> weights, bool waits_for_peers = false);
  // Frees the GPU. Only close_with_weights() brings the weights into the model's values().
  void close() noexcept;
  void close_with_weights();
  // Closes, and returns the weights minus those of open() in the host's layout, for a compressor's kernels.
  // Requires keeps_change().
  FloatVector close_with_change();
  bool keeps_change() const noexcept;

  Floats weights() const;
  // Values that are ready for place(). Staging them before open() copies while another trainer has the GPU.
  struct Staged {
    std::span<const float> values;
    at::Tensor padded;  // undefined for the CPU
  };
  Staged stage(std::span<const float> values) const;
  // Return these values in this place.
  ConstFloats place(const Staged& staged);
  Floats place_to_change(std::span<float> values);
  // place() for the weights of open(), before they have changed: a GPU copies its own.
  ConstFloats place_weights(std::span<const float> weights);

  // These three also take a vector of the host in a GPU's workspace.
  Floats part(Floats vector, std::size_t offset, std::size_t count) const;
  void put(std::span<const float> values, Floats vector, std::size_t offset = 0) const;
  void fetch(Floats vector, std::span<float> values, std::size_t offset = 0) const;

  // The model's tensors become views into a placed vector; with weights(), into their own again.
  void view_into(Floats values);

  // On a GPU only: room for the gradient, at first zeros, and a view of it per parameter.
  Floats gradient() const;
  const std::vector<at::Tensor>& gradient_tensors() const;
  // On a GPU only: call it after each pass.
  void collect_strays();

 private:
  struct OnGpu;
  std::vector<at::Tensor> flat_tensors() const;

  Model& model_;
  at::Device device_;
  Precision precision_;
  Gpu* gpu_;
  bool compresses_on_gpu_;
  std::shared_ptr<const PaddedLayout> layout_;  // null for the CPU
  std::unique_ptr<OnGpu> open_;
};

}  // namespace gossamer
