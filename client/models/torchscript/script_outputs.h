#pragma once

#include <ATen/core/ivalue.h>

#include <cstdint>
#include <optional>
#include <string>

#include "client/datasets/dataset.h"
#include "core/options.h"

namespace gossamer {

// The prediction in a result of forward(): a tensor, the first of several, or `logits` of a dictionary.
// Undefined for any other.
at::Tensor find_prediction(const c10::IValue& result);
// The same, but throws std::runtime_error if there is none.
at::Tensor prediction_in(const c10::IValue& result);

// How the axes of a module's prediction belong to the labels.
class ScriptOutputs {
 public:
  ScriptOutputs(const Options& options, ExampleShape shape);

  // Finds that out by the prediction for at least 2 examples. Returns why it does not fit them, if so.
  std::optional<std::string> learn(const at::Tensor& prediction, std::int64_t examples);
  // For a module without a prediction: rows() then passes its output on, and target() needs none.
  void give_up() noexcept { has_prediction_ = false; }
  // [labels, classes], or [labels, 1] for numbers and single logits. Requires a learn() without objection.
  at::Tensor rows(const at::Tensor& prediction) const;
  // The labels as a module's own loss gets them: classes as integers [examples, extents...]; numbers and
  // multi_label as floats in the shape of the prediction.
  at::Tensor target(const at::Tensor& prediction, const at::Tensor& labels) const;

 private:
  std::optional<std::string> check_rows(const at::Tensor& output, std::int64_t labels) const;
  std::optional<std::string> learn_axes(const at::Tensor& prediction, std::int64_t examples);

  ExampleShape shape_;
  bool needs_one_logit_, allows_one_logit_;
  std::int64_t ignore_index_ = kIgnoredLabel;
  std::int64_t width_ = 0;  // of a row, if the target is an array
  bool has_classes_first_ = false, has_prediction_ = true;
};

}  // namespace gossamer
