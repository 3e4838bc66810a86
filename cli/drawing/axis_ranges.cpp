#include "cli/drawing/axis_ranges.h"

#include <cmath>
#include <format>

#include "cli/drawing/panels.h"
#include "core/error.h"
#include "core/logging.h"
#include "core/text/parsing.h"
#include "core/text/text.h"

namespace gossamer {
namespace {

std::pair<double, double> with_given_ends(std::pair<double, double> range, const AxisRanges& given,
                                          std::size_t field, bool is_logarithmic) {
  const AxisRanges::Ends& ends = given.ends[field % given.ends.size()];
  range = {ends.low.value_or(range.first), ends.high.value_or(range.second)};
  if (range.first >= range.second)
    throw ConfigError(given.place + ": the axis would go from " + shortest(range.first) + " to " +
                      shortest(range.second) + "; give both ends");
  if (is_logarithmic && range.first <= 0)
    throw ConfigError(given.place + ": the axis is logarithmic; expected ends above 0");
  return range;
}

}  // namespace

AxisRanges parse_axis_ranges(const std::string& place, const std::string& text, std::size_t fields) {
  const auto refuse = [&] {
    throw ConfigError(place +
                      ": expected LOW:HIGH as the axis shows them, such as 60:90, once or for each field");
  };
  const auto end_of = [&](std::string_view word) -> std::optional<double> {
    word = trimmed(word);
    if (word.empty()) return std::nullopt;
    const auto number = parse_number<double>(word.substr(0, word.size() - (word.ends_with('%') ? 1 : 0)));
    if (!number || !std::isfinite(*number)) refuse();
    return number;
  };
  AxisRanges ranges{{}, place};
  for (const std::string& part : split(text)) {
    const std::size_t colon = part.find(':');
    if (colon == std::string::npos) refuse();
    const auto& [low, high] =
        ranges.ends.emplace_back(end_of(part.substr(0, colon)), end_of(part.substr(colon + 1)));
    if (low && high && *low >= *high) refuse();
  }
  if (ranges.ends.size() > 1 && ranges.ends.size() != fields) refuse();
  return ranges;
}

std::pair<double, double> y_range_of(const Panel& panel) {
  if (panel.y_range) return *panel.y_range;
  const auto [low, high] = y_extent(panel.curves);
  if (low > high) return {0, 1};
  const double margin = high > low ? 0.05 * (high - low) : 1;
  return panel.y_log ? std::pair{low / 1.2, high * 1.2} : std::pair{low - margin, high + margin};
}

void set_axis_ranges(Picture& picture, const AxisRanges& x, const AxisRanges& y) {
  for (std::size_t i = 0; i < picture.panels.size(); ++i) {
    Panel& panel = picture.panels[i];
    if (!x.ends.empty())
      panel.x_range = with_given_ends(x_range_of(panel), x, i % picture.columns, panel.x_log);
    if (y.ends.empty()) continue;
    // The curves have chosen the logarithm, not the user.
    const std::size_t row = i / picture.columns;
    if (y.ends[row % y.ends.size()].low.value_or(1) <= 0) panel.y_log = false;
    panel.y_range = with_given_ends(y_range_of(panel), y, row, panel.y_log);
    if (const auto [low, high] = y_extent(panel.curves);
        i % picture.columns == 0 && low <= high &&
        (high < panel.y_range->first || low > panel.y_range->second))
      log_warning(std::format("{}: shows no curve, since {} goes from {:.3g} to {:.3g}", y.place,
                              panel.y_label, low, high));
  }
}

}  // namespace gossamer
