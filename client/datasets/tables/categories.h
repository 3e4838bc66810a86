#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace gossamer {

// Beyond so many, texts of a column are rather names or notes, unless data.categorical has the column.
inline constexpr std::size_t kMostFoundCategories = 256;

// The categories of one column, numbered in the order in which they are listed or found.
class Categories {
 public:
  // After those that are listed, others may come up to `most` in all.
  Categories(std::vector<std::string> listed, std::size_t most);

  // The number of a field's category; `value`, if the field is a number. Not set if no further one may come.
  std::optional<std::int32_t> number_of(std::string_view field, std::optional<double> value);
  const std::vector<std::string>& names() const noexcept { return names_; }
  // Whether texts have come in vain, or nearly each was another one, as names and notes are.
  bool look_like_names() const;

  // Puts them into the order of the alphabet. Returns the new number of each.
  std::vector<std::int32_t> sort();

 private:
  std::vector<std::string> names_;
  std::map<std::string, std::int32_t, std::less<>> numbers_;
  std::size_t most_;
  std::size_t fields_ = 0;  // that had a category
  bool is_full_ = false;
};

}  // namespace gossamer
