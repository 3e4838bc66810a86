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

// A column with more distinct texts counts as names or notes, unless data.categorical lists it.
inline constexpr std::size_t kMostFoundCategories = 256;

// The categories of one column, numbered in the order in which they are listed or found.
class Categories {
 public:
  // Starts with the `listed` categories; number_of() may add others, up to `most` in all.
  Categories(std::vector<std::string> listed, std::size_t most);

  // Returns the number of a field's category, which it adds if new; not set if the limit is reached. `value`
  // is the field's value if it is numeric.
  std::optional<std::int32_t> number_of(std::string_view field, std::optional<double> value);
  const std::vector<std::string>& names() const noexcept { return names_; }
  // Returns whether the column seems to be free text: the limit was hit, or most fields were distinct.
  bool look_like_names() const;

  // Sorts the categories alphabetically. Returns the new number of each, indexed by its old number.
  std::vector<std::int32_t> sort();

 private:
  std::vector<std::string> names_;
  std::map<std::string, std::int32_t, std::less<>> numbers_;
  std::size_t most_;
  std::size_t fields_ = 0;  // calls of number_of()
  bool is_full_ = false;
};

}  // namespace gossamer
