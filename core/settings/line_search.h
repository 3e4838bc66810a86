#pragma once

#include <string>

#include "core/options.h"

namespace gossamer {

// Returns whether clients send full gradients, from which the server computes a direction to search along.
inline bool has_line_search(const Options& options) {
  if (options.schema().find("algorithm.name") == nullptr) return false;
  const std::string& name = options.text("algorithm.name");
  return name == "lbfgs" || name == "conjugate_gradient";
}

}  // namespace gossamer
