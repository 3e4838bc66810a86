#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "core/result.h"
#include "core/update.h"
#include "privacy/secure_sum/masks.h"

namespace gossamer {

// Converts the answers to a phase's question into the totals of a secure sum, and their sum into the answer
// of one client that holds all data. An evaluation loses its site's name and its scores. Immutable.
class SummedAnswers {
 public:
  // `size`: the features for WorkTerms::kMeasure, the classes for kEvaluate (0: not counted), the floats of
  // the model for kTrial. `uniform`: gradients count alike, whatever their weights.
  SummedAnswers(std::int64_t task, std::size_t size, bool uniform = false);
  // Returns the number of classes in an evaluation with `totals` totals, which a client need not know.
  static std::size_t classes_of(std::size_t totals) noexcept;
  // Returns the number of features in an answer to kMeasure that has `totals` totals.
  static std::size_t features_of(std::size_t totals) noexcept;

  secure_sum::Shape shape() const noexcept;
  // Encodes an answer. Fails if it has another size. A gradient that is empty or beyond 2^72 is an overflow.
  Result<std::vector<std::uint64_t>> totals_of(const CompressedUpdate& answer) const;
  // Decodes a sum. Fails if the totals cannot come from honest clients. Gradients give their mean and the
  // mean loss, with the summed weight and samples; after an overflow the payload is empty.
  Result<CompressedUpdate> decode_sum(std::span<const std::uint64_t> totals) const;
  // Returns whether decode_sum(), which must have succeeded, omits any named metrics.
  bool omits_named_metrics(std::span<const std::uint64_t> totals) const;

 private:
  std::int64_t task_;
  std::size_t size_;
  bool uniform_;
};

}  // namespace gossamer
