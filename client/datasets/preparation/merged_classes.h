#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "core/options.h"

namespace gossamer {

// data.merge_classes: NAME=LABEL+LABEL,NAME=LABEL. An entry without = is a label that keeps its name.
class MergedClasses {
 public:
  // An empty text merges nothing. Throws ConfigError for an invalid one.
  explicit MergedClasses(const std::string& text);

  const std::vector<std::string>& names() const noexcept { return names_; }
  // The class of a label; `value` is set if that is a number. Not set if no class lists it.
  std::optional<std::int32_t> class_of(std::string_view label, std::optional<double> value) const;

 private:
  std::vector<std::string> names_;
  std::map<std::string, std::int32_t> classes_;  // by label
};

// Sets data.classes to the merged classes, if there are some. Throws ConfigError.
void settle_merged_classes(Options& options);

}  // namespace gossamer
