#pragma once

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "core/options.h"
#include "core/text/text.h"

// data.derived lists the settings that gossamer init or an earlier run may have taken from the examples. A
// private run does not take their values for public ones.
namespace gossamer {

inline constexpr const char* kDerivedKey = "data.derived";

inline bool is_derived(const Options& options, std::string_view key) {
  if (options.schema().find(kDerivedKey) == nullptr) return false;
  const std::vector<std::string> keys = split(options.text(kDerivedKey));
  return std::ranges::contains(keys, key);
}

}  // namespace gossamer
