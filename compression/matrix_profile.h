#pragma once

#include <memory>

#include "compression/matrix.h"
#include "compression/method.h"
#include "core/settings/gradient_exchange.h"

// Some methods give each value the noise of its largest neighbours, and Adam makes full steps of any noise. A
// matrix's profile keeps it from small and zero gradients: it names the columns that are far larger than the
// others, as of an input with a large unit, and the rows and columns of zeros, as of an embedding.
namespace gossamer {

// Returns whether this method sends a profile. Those of older papers keep their form for updates.
inline bool has_matrix_profile(const std::string& method, const Options& options) {
  return method == "eden" ||
         (is_sync_sgd(options) && (method == "qsgd" || method == "terngrad" || method == "sketched"));
}

// `inner` has no state, and payloads of a fixed length. Decoding a profile that names anything allocates.
std::unique_ptr<Method> with_matrix_profile(std::unique_ptr<Method> inner, MatrixShape matrix);

}  // namespace gossamer
