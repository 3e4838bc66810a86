#pragma once

#include <ATen/core/Tensor.h>

#include <cstdint>
#include <map>
#include <string>

#include "core/tensors/value_range.h"
#include "datasets/dataset.h"
#include "models/model.h"

// The clients' side of 8-bit quantization, for built-in models only.
namespace gossamer {

// Adds one companion tensor per network value, to hold its range (core/tensors/value_range.h). Throws
// ConfigError if there are too many.
void add_range_tensors(Model& model);

// Returns the minimum and maximum of each network value in evaluation, by name, over at most `most` evenly
// spaced examples. Empty without examples, or if a value is not finite.
std::map<std::string, ValueRange> measure_ranges(Model& model, const ExampleSet& examples, std::int64_t most);

// Runs forward() with the layers' weights and inputs rounded to 8 bits, by the ranges in the model's
// companion tensors, if any. Gradients pass the rounding unchanged inside a range, and are 0 outside.
at::Tensor forward_rounded(Model& model, const at::Tensor& features);

}  // namespace gossamer
