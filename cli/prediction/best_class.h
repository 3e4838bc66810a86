#pragma once

#include <cmath>
#include <cstddef>

namespace gossamer {

// The largest of a label's outputs, and the softmax over all of them, which is also right for
// log-probabilities.
struct BestClass {
  std::size_t index = 0;
  float output = 0;  // NaN if any output is
  double sum = 0;    // of exp(other - output)

  // -inf is fine in other places: it is the logarithm of probability 0.
  bool is_finite() const { return std::isfinite(output); }
  float probability_of(float other) const {
    return static_cast<float>(std::exp(static_cast<double>(other - output)) / sum);
  }
};

}  // namespace gossamer
