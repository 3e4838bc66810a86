#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "client/datasets/arrays/array_files.h"
#include "client/datasets/example_sets.h"

namespace gossamer {

class StoredArray;

// Features from an array of examples x ..., before their classes are known: bytes if the array has bytes,
// otherwise floats.
struct ArrayFeatures {
  ExampleShape shape;
  PixelBytes pixels;
  std::vector<float> values;
  std::int64_t examples = 0;
  // In place of pixels and values, one per input, if they are read on demand.
  std::vector<std::shared_ptr<const StoredArray>> stored{};
  bool may_miss = false;
};
// Missing values stay NaN if they may be there. Throws FileError for an array that cannot be read or has one
// dimension.
ArrayFeatures read_features(ArrayFile file, bool may_miss);

// Requires shape.labels labels for each example.
std::shared_ptr<const ExampleSet> make_examples(ArrayFeatures features, std::vector<std::int32_t> labels);

}  // namespace gossamer
