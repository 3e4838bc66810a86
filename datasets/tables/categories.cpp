#include "datasets/tables/categories.h"

#include <algorithm>
#include <utility>

#include "datasets/tables/feature_columns.h"

namespace gossamer {

Categories::Categories(std::vector<std::string> listed, std::size_t most)
    : names_(std::move(listed)), most_(most) {
  for (std::size_t i = 0; i < names_.size(); ++i) numbers_.emplace(names_[i], static_cast<std::int32_t>(i));
}

std::optional<std::int32_t> Categories::number_of(std::string_view field, std::optional<double> value) {
  ++fields_;
  const std::string name = plain_category(field, value);
  if (const auto found = numbers_.find(name); found != numbers_.end()) return found->second;
  is_full_ = names_.size() >= most_;
  if (is_full_) return std::nullopt;
  const auto number = static_cast<std::int32_t>(names_.size());
  names_.push_back(name);
  numbers_.emplace(name, number);
  return number;
}

bool Categories::look_like_names() const {
  constexpr std::size_t kFewFields = 20;
  return is_full_ || (fields_ >= kFewFields && names_.size() > fields_ / 2);
}

std::vector<std::int32_t> Categories::sort() {
  std::vector<std::int32_t> renumbered(names_.size());
  std::int32_t next = 0;
  for (auto& [name, number] : numbers_) {
    renumbered[static_cast<std::size_t>(number)] = next;
    names_[static_cast<std::size_t>(next)] = name;
    number = next++;
  }
  return renumbered;
}

}  // namespace gossamer
