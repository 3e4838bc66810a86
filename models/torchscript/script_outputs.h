#pragma once

#include <ATen/core/ivalue.h>

#include <cstdint>
#include <optional>
#include <string>

#include "core/options.h"
#include "datasets/dataset.h"

namespace gossamer {

// Returns the prediction in a result of forward(): a tensor, the first of several, or `logits` of a
// dictionary. Undefined for any other result.
at::Tensor find_prediction(const c10::IValue& result);
// Returns find_prediction(), but throws std::runtime_error if there is no prediction.
at::Tensor prediction_in(const c10::IValue& result);

// Maps the axes of a module's prediction to the labels.
class ScriptOutputs {
 public:
  ScriptOutputs(const Options& options, ExampleShape shape);

  // Infers the axes from a prediction for at least 2 examples. Returns the reason if it does not fit them.
  std::optional<std::string> infer_layout(const at::Tensor& prediction, std::int64_t examples);
  // Marks the module as having no prediction: rows() then passes its output on, and target() needs none.
  void drop_prediction() noexcept { has_prediction_ = false; }
  // Reshapes a prediction to [labels, classes], or [labels, 1] for numbers and single logits. Needs
  // infer_layout().
  at::Tensor rows(const at::Tensor& prediction) const;
  // Returns the labels as a module's own loss gets them: classes as integers [examples, extents...]; numbers
  // and multi_label as floats in the shape of the prediction.
  at::Tensor target(const at::Tensor& prediction, const at::Tensor& labels) const;

 private:
  std::optional<std::string> check_rows(const at::Tensor& output, std::int64_t labels) const;
  std::optional<std::string> infer_axes(const at::Tensor& prediction, std::int64_t examples);

  ExampleShape shape_;
  bool needs_one_logit_, allows_one_logit_;
  std::int64_t ignore_index_ = kIgnoredLabel;
  std::int64_t width_ = 0;  // values per row, if the target is an array
  bool has_classes_first_ = false, has_prediction_ = true;
};

}  // namespace gossamer
