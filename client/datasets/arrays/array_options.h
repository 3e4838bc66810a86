#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "client/datasets/dataset.h"
#include "core/options.h"

namespace gossamer {

// Floats hold every integer up to this one, so it also bounds a vocabulary.
inline constexpr std::int32_t kLargestExactInteger = 1 << 24;

// In the order of InputArray::Type.
inline constexpr std::array<std::string_view, 5> kArrayTypeNames{"reals", "bytes", "integers", "flags",
                                                                 "unknown"};

// data.target = classes or multi_label.
bool has_class_arrays(const Options& options);

// The names of data.inputs, in lower case. Throws ConfigError.
std::vector<std::string> input_names(const Options& options);

// Throws ConfigError for keys of arrays that do not fit the data set or the target, and presets the loss.
void check_array_options(Options& options);

// "3,32,32". `key` is for the message of the ConfigError.
std::vector<std::int64_t> parse_extents(const Options& options, const std::string& key,
                                        const std::string& text);
std::string listed_extents(const std::vector<std::int64_t>& extents);
// "[3, 32, 32]", for messages.
std::string shown_extents(const std::vector<std::int64_t>& extents);
std::int64_t product_of(const std::vector<std::int64_t>& extents);

// The value of data.features for such examples: "3,32,32:bytes+10".
std::string features_setting(const ExampleShape& shape);
// The arrays of data.inputs, as data.features describes them. Throws ConfigError.
std::vector<InputArray> described_arrays(const Options& options);

// Sets the members of `shape` that follow from data.target and the extents of one example's target. Throws
// ConfigError if data.target needs an array and this is none.
void set_target_extents(const Options& options, std::vector<std::int64_t> extents, ExampleShape& shape);

}  // namespace gossamer
