#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <ranges>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "core/text/parsing.h"

namespace gossamer {

// One name per example, such as its owner or its class, as an index into the distinct names.
class NumberedNames {
 public:
  std::vector<std::int32_t> numbers;
  std::vector<std::string> names;

  // Appends `count` examples of this name. A count of 0 only lists the name.
  void add(std::string_view name, std::size_t count = 1) {
    auto found = known_.find(name);
    if (found == known_.end()) {
      found = known_.emplace(name, static_cast<std::int32_t>(names.size())).first;
      names.emplace_back(name);
    }
    numbers.insert(numbers.end(), count, found->second);
  }

  // Numbers the names in alphabetical order. With `by_value`, integers come first, in ascending order.
  void sort(bool by_value) {
    const std::vector<std::string> before = names;
    std::ranges::sort(names, {}, [&](const std::string& name) {
      const auto value = by_value ? parse_number<std::int64_t>(name) : std::nullopt;
      return std::tuple(!value, value.value_or(0), std::string_view(name));
    });
    for (const auto& [number, name] : std::views::enumerate(names))
      known_[name] = static_cast<std::int32_t>(number);
    for (std::int32_t& number : numbers) number = known_[before[static_cast<std::size_t>(number)]];
  }

 private:
  std::map<std::string, std::int32_t, std::less<>> known_;
};

}  // namespace gossamer
