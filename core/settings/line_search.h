#pragma once

#include <string>

#include "core/options.h"

namespace gossamer {

// Whether clients send full gradients, and the server searches along a direction made of them.
inline bool has_line_search(const Options& options) {
  if (options.schema().find("algorithm.name") == nullptr) return false;
  const std::string& name = options.text("algorithm.name");
  return name == "lbfgs" || name == "conjugate_gradient";
}

}  // namespace gossamer
