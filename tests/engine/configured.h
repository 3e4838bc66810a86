#pragma once

#include <string>
#include <utility>
#include <vector>

#include "engine/settings/configuration.h"

namespace gossamer::testing {

using GivenKeys = std::vector<std::pair<std::string, std::string>>;

inline Options configured(const GivenKeys& keys) {
  Options options(full_schema());
  for (const auto& [key, value] : keys) options.set(key, value);
  return options;
}

inline Options resolved_for(RunsIn place, const GivenKeys& keys) {
  Options options = configured(keys);
  resolve(options, place, 100);
  return options;
}

}  // namespace gossamer::testing
