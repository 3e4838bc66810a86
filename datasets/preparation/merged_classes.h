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
  // Parses the setting's text; an empty one merges nothing. Throws ConfigError if it is invalid.
  explicit MergedClasses(const std::string& text);

  const std::vector<std::string>& names() const noexcept { return names_; }
  // Returns the merged class of a label, if one lists it. `value` is the label's value if it is numeric.
  std::optional<std::int32_t> class_of(std::string_view label, std::optional<double> value) const;

 private:
  std::vector<std::string> names_;
  std::map<std::string, std::int32_t> classes_;  // the merged class of each label
};

}  // namespace gossamer
