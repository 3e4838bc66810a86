#pragma once

#include <ATen/core/Tensor.h>

#include <cstdint>
#include <map>
#include <string>

#include "client/datasets/dataset.h"
#include "core/model.h"
#include "core/tensors/value_range.h"

// The clients' half of 8 bits. All of it is for built-in models.
namespace gossamer {

// Gives the model one companion per value of its network (core/tensors/value_range.h). Throws ConfigError if
// there are too many.
void add_range_tensors(Model& model);

// The extremes of the network's values in evaluation, by their names, on at most so many evenly spaced
// examples. Empty without examples, or if a value is not finite.
std::map<std::string, ValueRange> measure_ranges(Model& model, const ExampleSet& examples, std::int64_t most);

// forward() with the weights and inputs of layers rounded to 8 bits, by the ranges in the model's companions.
// Gradients pass the rounding unchanged inside a range, and are 0 outside. Plain forward() without ranges.
at::Tensor forward_rounded(Model& model, const at::Tensor& features);

}  // namespace gossamer
