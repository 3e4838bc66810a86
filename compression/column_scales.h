#pragma once

#include <memory>

#include "compression/matrix.h"
#include "compression/method.h"
#include "core/settings/gradient_exchange.h"

namespace gossamer {

// Returns whether this method gives each value the noise of its largest neighbours, and so gets column
// scales. Those of the papers keep their form for updates.
inline bool has_column_scales(const std::string& method, const Options& options) {
  return method == "eden" ||
         (is_sync_sgd(options) && (method == "qsgd" || method == "terngrad" || method == "sketched"));
}

// Shrinks a matrix's columns before `inner` encodes it, if some are far larger than the others. That happens
// if an input has a large unit, and Adam needs the small gradients too. `inner` has no state, and payloads of
// a fixed length.
std::unique_ptr<Method> with_column_scales(std::unique_ptr<Method> inner, MatrixShape matrix);

}  // namespace gossamer
