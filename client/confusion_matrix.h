#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "models/model.h"

namespace gossamer {

// Counts of examples by true class and predicted class.
class ConfusionMatrix {
 public:
  // Requires classes > 0.
  explicit ConfusionMatrix(std::int64_t classes)
      : classes_(classes), examples_(static_cast<std::size_t>(classes)), predictions_(examples_) {}

  // Counts a batch: [n, classes] logits and [n] labels. The largest logit is the prediction; the first wins a
  // tie. Requires valid class indices.
  void add(const at::Tensor& logits, const at::Tensor& labels);

  std::int64_t classes() const noexcept { return classes_; }
  std::int64_t count(std::int64_t label, std::int64_t predicted) const;
  std::int64_t examples(std::int64_t label) const { return examples_.at(static_cast<std::size_t>(label)); }
  std::int64_t predictions(std::int64_t predicted) const {
    return predictions_.at(static_cast<std::size_t>(predicted));
  }
  // Return a class's recall and precision; not set if it has no examples, or no predictions, respectively.
  std::optional<double> recall(std::int64_t label) const;
  std::optional<double> precision(std::int64_t label) const;

 private:
  std::int64_t classes_;
  std::vector<std::int64_t> examples_, predictions_;       // per class
  std::unordered_map<std::int64_t, std::int64_t> counts_;  // by label * classes_ + prediction, unless 0
};

// Returns a table of per-class metrics, their means, and the matrix of up to 1,000 classes.
// Without `names`, classes are numbered.
std::string to_text(const ConfusionMatrix& matrix, const std::vector<std::string>& names = {});

}  // namespace gossamer
