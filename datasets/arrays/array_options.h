#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "core/options.h"
#include "datasets/dataset.h"

namespace gossamer {

// The limit up to which a float holds every integer exactly; it also bounds a vocabulary.
inline constexpr std::int32_t kLargestExactInteger = 1 << 24;

// The names of InputArray::Type's values, in their order.
inline constexpr std::array<std::string_view, 5> kArrayTypeNames{"reals", "bytes", "integers", "flags",
                                                                 "unknown"};

// Returns whether data.target is `classes` or `multi_label`.
bool has_class_arrays(const Options& options);

// Returns the names in data.inputs, in lower case. Throws ConfigError.
std::vector<std::string> input_names(const Options& options);

// Throws ConfigError for array settings that do not fit the data set or the target.
void check_array_options(const Options& options);

// Parses a shape such as "3,32,32". Throws ConfigError, which names the setting `key`.
std::vector<std::int64_t> parse_extents(const Options& options, const std::string& key,
                                        const std::string& text);
std::string listed_extents(const std::vector<std::int64_t>& extents);
// Formats a shape for messages: "[3, 32, 32]".
std::string shown_extents(const std::vector<std::int64_t>& extents);
std::int64_t product_of(const std::vector<std::int64_t>& extents);

// Returns the value of data.features that describes `shape`, such as "3,32,32:bytes+10".
std::string features_setting(const ExampleShape& shape);
// Returns the arrays of data.inputs, as data.features describes them. Throws ConfigError.
std::vector<InputArray> input_arrays_from_settings(const Options& options);

// Sets the members of `shape` that follow from data.target and the extents of one example's target. Throws
// ConfigError if data.target needs several labels per example and there is only one.
void set_target_extents(const Options& options, std::vector<std::int64_t> extents, ExampleShape& shape);

}  // namespace gossamer
