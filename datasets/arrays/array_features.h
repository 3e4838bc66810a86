#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "datasets/arrays/array_files.h"
#include "datasets/example_sets.h"
#include "datasets/preparation/offsets.h"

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
  std::vector<NumberRange> ranges{};  // per column, if floats may not hold its values
};

struct InputReading {
  bool may_miss = false;               // missing values stay NaN
  Offsets offsets{};                   // for a single input of two dimensions
  std::vector<std::string> columns{};  // by which `offsets` names them, if the model was trained on a table
};

// Reads the features of an array file. Throws FileError if the array cannot be read or has only one
// dimension.
ArrayFeatures read_features(ArrayFile file, const InputReading& reading);

// Joins features and labels into a set. Requires shape.labels labels per example.
std::shared_ptr<const ExampleSet> make_examples(ArrayFeatures features, std::vector<std::int32_t> labels);

}  // namespace gossamer
