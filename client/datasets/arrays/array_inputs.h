#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "client/datasets/arrays/array_features.h"

namespace gossamer {

// Images as Keras and Pillow lay them out: height x width x channels.
bool has_channels_last(const InputArray& array);
// The extents among the features: an image has its channels first, and two axes get one channel.
std::vector<std::int64_t> converted_extents(const InputArray& array);
// Sets `arrays` and `features`.
void set_arrays(std::vector<InputArray> arrays, ExampleShape& shape);

// The features of a large set, which stay in their files, one per name. Not set if they have to be read
// whole. Throws FileError.
std::optional<ArrayFeatures> open_inputs(const std::vector<std::filesystem::path>& files,
                                         const std::vector<std::string>& names, bool may_miss);

// The features of these inputs, which are the arrays NAME + suffix with the first of one or two suffixes that
// is there. Throws FileError.
ArrayFeatures read_inputs(ArrayFiles& files, const std::vector<std::string>& names,
                          const std::vector<std::string>& suffixes, bool may_miss);

// Returns whether the features of one can stand for those of the other.
bool have_same_features(const ExampleShape& one, const ExampleShape& other);

// The values of any array in C's order, all finite. `extents` gets its shape. Throws FileError.
std::vector<float> read_ordered(const ArrayFile& file, std::vector<std::int64_t>& extents);

}  // namespace gossamer
