#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "datasets/arrays/array_features.h"
#include "datasets/arrays/stored_array.h"
#include "datasets/on_demand/file_examples.h"

namespace gossamer {

// The targets of all examples, as labels in memory or as values in a file.
struct ArrayTargets {
  std::vector<std::int32_t> labels{};
  std::shared_ptr<const StoredArray> stored{};
  std::function<std::vector<std::int32_t>(std::span<const float>)> to_labels{};  // throws FileError
};

// Returns examples that are read on demand. Requires features.stored. Throws FileError if the examples are
// too many or too large.
std::shared_ptr<const ExampleSet> make_stored_examples(ArrayFeatures features, ArrayTargets targets,
                                                       std::shared_ptr<PassResults> passes);

// Throws FileError if `examples` is too large for an index, or one example does not fit into memory.
void check_stored_examples(const std::string& file, std::int64_t examples, const ExampleShape& shape);

}  // namespace gossamer
