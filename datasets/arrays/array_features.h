#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "datasets/arrays/array_files.h"
#include "datasets/example_sets.h"

namespace gossamer {

class StoredArray;

// The features of an array [examples, ...], without labels: bytes if the array has bytes, otherwise floats.
struct ArrayFeatures {
  ExampleShape shape;
  PixelBytes pixels;
  std::vector<float> values;
  std::int64_t examples = 0;
  // One file-backed array per input, in place of `pixels` and `values`, if examples are read on demand.
  std::vector<std::shared_ptr<const StoredArray>> stored{};
  bool may_miss = false;
};
// Reads the features of an array file. With `may_miss`, missing values stay NaN. Throws FileError if the
// array cannot be read or has only one dimension.
ArrayFeatures read_features(ArrayFile file, bool may_miss);

// Joins features and labels into a set. Requires shape.labels labels per example.
std::shared_ptr<const ExampleSet> make_examples(ArrayFeatures features, std::vector<std::int32_t> labels);

}  // namespace gossamer
