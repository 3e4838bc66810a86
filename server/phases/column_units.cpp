#include "server/phases/column_units.h"

#include <algorithm>
#include <cmath>
#include <sstream>
#include <vector>

#include "core/notes/feature_sums.h"
#include "core/text/text.h"

namespace gossamer {
namespace {

struct ColumnSpread {
  ClientId client;
  double mean, deviation;
};

// Returns whether two sites' values suggest different units: they barely overlap (pounds and kilograms), or
// their spreads differ greatly (milligrams and grams).
bool look_like_other_units(const ColumnSpread& a, const ColumnSpread& b) {
  const auto [narrow, wide] = std::minmax(a.deviation, b.deviation);
  return std::abs(a.mean - b.mean) > 1.5 * (narrow + wide) || (narrow > 0 && wide > 6 * narrow);
}

std::string spread_text(const ColumnSpread& spread) {
  std::ostringstream text;
  text.precision(4);
  text << spread.mean << " +/- " << spread.deviation << " at client " << spread.client;
  return text.str();
}

}  // namespace

NumericColumns numeric_columns(const Options& options, std::size_t features) {
  NumericColumns columns;
  if (options.schema().find("data.columns") == nullptr || !options.flag("data.own") ||
      options.text("data.dataset") != "csv")
    return columns;
  // Skip artificial non-IID partitions, in which the clients' columns differ on purpose.
  if (const std::string& partition = options.text("data.partition");
      partition != "iid" && partition != "natural")
    return columns;
  std::size_t feature = 0;
  for (const std::string& column : split(options.text("data.columns"))) {
    if (column.empty() || feature >= features) break;
    if (!column.contains('=')) columns[feature] = column;
    feature += 1 + static_cast<std::size_t>(std::ranges::count(column, '|'));
  }
  for (; feature < features; ++feature)
    columns[feature] =
        options.changed("data.columns") ? "the label" : "feature " + std::to_string(feature + 1);
  return columns;
}

std::string column_units_warning(const Answers& answers, std::size_t features,
                                 const NumericColumns& columns) {
  constexpr double kFewestValues = 20;
  constexpr std::size_t kMostNamed = 4;
  if (columns.empty()) return {};
  std::map<std::size_t, std::vector<ColumnSpread>> spreads;
  for (const auto& [client, answer] : answers) {
    const auto decoded = FeatureSums::decode(answer.content, features);
    if (!decoded) continue;
    const FeatureSums& sums = decoded.value();
    for (const auto& [f, name] : columns) {
      if (sums.values(f) >= kFewestValues)
        spreads[f].push_back(
            {client, sums.mean(f), sums.deviation(f) * std::sqrt(sums.examples() / sums.values(f))});
    }
  }
  std::vector<std::string> found;
  for (auto& [feature, sites] : spreads) {
    std::ranges::stable_sort(sites, {}, &ColumnSpread::deviation);
    const auto constant = static_cast<std::size_t>(std::ranges::count(sites, 0, &ColumnSpread::deviation));
    if (constant == sites.size()) continue;
    const ColumnSpread& median = sites[(constant + sites.size() - 1) / 2];  // among the sites that vary
    const auto odd = std::ranges::find_if(
        sites, [&](const ColumnSpread& site) { return look_like_other_units(site, median); });
    if (odd != sites.end() && found.size() < kMostNamed)
      found.push_back(columns.at(feature) + " is " + spread_text(*odd) + ", and " + spread_text(median));
  }
  return found.empty() ? "" : "the sites may use different units or codes: " + joined(found, "; ");
}

}  // namespace gossamer
