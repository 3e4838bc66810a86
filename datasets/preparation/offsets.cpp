#include "datasets/preparation/offsets.h"

#include <cmath>
#include <numeric>

#include "core/error.h"
#include "core/text/parsing.h"
#include "core/text/text.h"
#include "datasets/tables/feature_columns.h"

namespace gossamer {
namespace {

// Without a header, a column's name is its position in the training file, which other files need not share.
std::string offset_name(const std::vector<std::string>& columns, std::size_t i) {
  const std::string name = i < columns.size() ? parse_column(columns[i]).name : "";
  return name.find_first_not_of("0123456789") == std::string::npos ? std::to_string(i + 1) : name;
}

}  // namespace

Offsets::Offsets(const std::string& text) : text_(text) {
  if (text.empty()) return;
  for (const std::string_view entry : split(text)) {
    const std::size_t equals = entry.find('=');
    const auto value = parse_number<double>(trimmed(entry.substr(equals + 1)));
    if (equals == std::string_view::npos || !value || !std::isfinite(*value) ||
        !values_.emplace(plain_column_name(entry.substr(0, equals)), *value).second)
      throw ConfigError("data.offsets = " + text + ": expected COLUMN=NUMBER, once per column, with commas");
  }
}

std::vector<double> Offsets::of_columns(const std::vector<std::string>& columns, std::size_t count) const {
  if (values_.size() == values_.count(kTargetOffset)) return {};
  std::vector<double> offsets(count);
  for (std::size_t i = 0; i < count; ++i) {
    if (const auto found = values_.find(offset_name(columns, i)); found != values_.end())
      offsets[i] = found->second;
  }
  return offsets;
}

double Offsets::of_target() const {
  const auto found = values_.find(kTargetOffset);
  return found == values_.end() ? 0 : found->second;
}

void Offsets::check(const std::vector<std::string>& columns, std::size_t count, bool has_target) const {
  auto unknown = values_;
  if (has_target) unknown.erase(std::string(kTargetOffset));
  for (std::size_t i = 0; i < count && !unknown.empty(); ++i) unknown.erase(offset_name(columns, i));
  if (!unknown.empty())
    throw ConfigError("data.offsets = " + text_ + ": " + unknown.begin()->first +
                      " is not a column of features; the offset of a single number to learn is " +
                      std::string(kTargetOffset) + "=NUMBER");
}

void join_ranges(std::vector<NumberRange>& all, std::span<const NumberRange> more) {
  all.resize(std::max(all.size(), more.size()));
  for (std::size_t i = 0; i < more.size(); ++i) all[i].add(more[i]);
}

std::vector<std::string> needed_offsets(const std::vector<std::string>& columns,
                                        std::span<const NumberRange> ranges, const NumberRange& target) {
  constexpr double kNarrow = 0x1p-14;  // floats have about 1,000 values in so narrow a range
  std::vector<std::string> entries;
  for (std::size_t i = 0; i <= ranges.size(); ++i) {
    const auto [least, most] = i < ranges.size() ? ranges[i] : target;
    if (!(most > least) || most - least >= kNarrow * std::abs(most)) continue;
    // The middle is rounded, so that it is no example's value.
    const double middle = static_cast<float>(std::midpoint(least, most));
    entries.push_back((i < ranges.size() ? offset_name(columns, i) : std::string(kTargetOffset)) + '=' +
                      shortest(middle));
  }
  return entries;
}

}  // namespace gossamer
