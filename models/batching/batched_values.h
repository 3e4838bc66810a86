#pragma once

#include <ATen/core/Tensor.h>
#include <ATen/core/ivalue.h>

#include <cstdint>
#include <stdexcept>
#include <string>
#include <unordered_map>
#include <vector>

#include "models/model.h"

namespace gossamer {

// Thrown if a module cannot be batched, and so needs one pass per example. what() gives the reason.
struct NotBatchable : std::runtime_error {
  using std::runtime_error::runtime_error;
};

// The tensors of one BatchedPass. A tensor is batched if it has a further first axis, which the module does
// not see, with one index per example. Every tensor that depends on an example is batched. Any other is a
// trained parameter, or a constant. Methods throw NotBatchable.
class BatchedValues {
 public:
  // The arguments must outlive this object.
  BatchedValues(std::int64_t examples, const NamedTensors& parameters, std::vector<LayerTrace>& traces);

  std::int64_t examples() const noexcept { return examples_; }
  bool is_parameter(const at::Tensor& tensor) const;
  // Returns whether the value is, or contains, a tensor that is not a constant.
  bool has_non_constant_tensor(const c10::IValue& value) const;
  // Returns the shape that the module sees: without the axis of examples.
  at::IntArrayRef shape_of(const at::Tensor& tensor) const;
  std::int64_t rank_of(const at::Tensor& tensor) const { return std::ssize(shape_of(tensor)); }

  // Declares a tensor batched, and returns it.
  at::Tensor mark_batched(const at::Tensor& tensor);
  // Returns the tensor if it is batched, or else a view of it per example. Autograd then finds each example's
  // gradient of a parameter.
  at::Tensor batched(const at::Tensor& tensor);
  // Returns batched(tensor) with axes of size 1 after the first, so that it broadcasts as a tensor of `rank`.
  at::Tensor batched_with_rank(const at::Tensor& tensor, std::int64_t rank);

  // Records a layer as the only use of its weight and bias. Ignores a trace without an output.
  void add_layer(LayerTrace trace);
  // Adds traces for unused parameters.
  void finish();

  // Marks a value that all examples share as read-only; check_writable() then refuses it.
  void mark_read_only(const c10::IValue& value);
  void check_writable(const c10::IValue& value) const;

 private:
  struct Parameter {
    const std::string* name;
    at::Tensor expanded{};
    bool is_used = false;
  };

  bool is_batched(const at::Tensor& tensor) const;
  void use(const at::Tensor& parameter);

  std::int64_t examples_;
  const NamedTensors& named_;
  std::vector<LayerTrace>& traces_;
  std::unordered_map<const at::TensorImpl*, Parameter> parameters_;
  // Both maps keep their values alive, so that no address in them is reused.
  std::unordered_map<const at::TensorImpl*, at::Tensor> batched_;
  std::unordered_map<const void*, c10::IValue> protected_;
  std::vector<std::pair<at::Tensor, std::int64_t>> input_versions_;
};

// Returns `value`, expanded without a copy, as a tensor that autograd can differentiate with respect to.
at::Tensor expand_as_autograd_leaf(const at::Tensor& value, at::IntArrayRef sizes);

}  // namespace gossamer
