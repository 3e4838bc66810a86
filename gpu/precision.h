#pragma once

#include "core/options.h"

namespace gossamer {

// `run.precision`: the arithmetic of training on a GPU. Weights and gradients stay 32-bit floats.
enum class Precision { float32, tf32, bfloat16 };

inline Precision precision_of(const Options& options) {
  if (options.schema().find("run.precision") == nullptr) return Precision::float32;
  const std::string& name = options.text("run.precision");
  return name == "bfloat16" ? Precision::bfloat16 : name == "tf32" ? Precision::tf32 : Precision::float32;
}

}  // namespace gossamer
