#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "datasets/arrays/array_features.h"

namespace gossamer {

// Returns whether the array holds images as height x width x channels, as Keras and Pillow do.
bool has_channels_last(const InputArray& array);
// Returns the array's shape as features: an image has its channels first, and two axes get one channel.
std::vector<std::int64_t> channels_first_extents(const InputArray& array);
// Sets shape.arrays, and derives shape.features from them.
void set_arrays(std::vector<InputArray> arrays, ExampleShape& shape);

// Opens the features of a large set for reading on demand, one file per name. Not set if they have to be read
// whole. Throws FileError.
std::optional<ArrayFeatures> open_inputs(const std::vector<std::filesystem::path>& files,
                                         const std::vector<std::string>& names, const InputReading& reading);

// Reads the features of the inputs `names` from the arrays NAME + suffix, with the first of one or two
// `suffixes` that exists. Throws FileError.
ArrayFeatures read_inputs(ArrayFiles& files, const std::vector<std::string>& names,
                          const std::vector<std::string>& suffixes, const InputReading& reading);

// Returns whether examples of the two shapes have interchangeable features.
bool have_same_features(const ExampleShape& one, const ExampleShape& other);

// Returns an array's values in row-major order, all finite, and its shape in `extents`. Throws FileError.
std::vector<float> read_ordered(const ArrayFile& file, std::vector<std::int64_t>& extents);

}  // namespace gossamer
