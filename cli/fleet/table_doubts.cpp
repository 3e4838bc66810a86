#include "cli/fleet/table_doubts.h"

#include <algorithm>
#include <cmath>

#include "core/notes/feature_sums.h"
#include "core/settings/pooled_data.h"
#include "core/text/text.h"
#include "datasets/example_sets.h"
#include "datasets/preparation/preparation.h"
#include "datasets/tables/feature_columns.h"
#include "datasets/tables/missing.h"
#include "server/phases/column_units.h"

namespace gossamer {
namespace {

std::string run_setting(const RunDescription& run, const char* key) {
  const auto found = run.keys.find(key);
  return found == run.keys.end() ? std::string() : found->second;
}

bool is_column_name(const std::string& text) {
  return text.find_first_not_of("0123456789") != std::string::npos;
}

std::string shortened_column_list(std::vector<std::string> names) {
  constexpr std::size_t kMostNamed = 10;
  if (names.size() > kMostNamed) {
    names.resize(kMostNamed);
    names.emplace_back("...");
  }
  return joined(names);
}

// Returns a warning about the columns' meaning; empty if their names or the site's settings make it clear.
std::string doubt_about_layout(const DataSource& table, const Options& given, const RunDescription& run) {
  const std::string label = run_setting(run, "data.label");
  if (!table.form.has_header) {
    const bool run_has_names =
        (label.empty() || is_column_name(label)) &&
        std::ranges::any_of(parse_column_names(run_setting(run, "data.columns")), is_column_name);
    return run_has_names && !given.changed("data.columns")
               ? "the table has no header, so its columns are taken in the order of data.columns (add one)"
               : "";
  }
  const std::string taken = plain_column_name(table.label);
  if (given.changed("data.label") || taken == plain_column_name(label)) return {};
  if (is_column_name(label))
    return "the table has no column for data.label = " + label +
           ", so its only other one is taken as the label (give the site's own)";
  const bool is_evident =
      table.misfits.spare_columns == 0 || taken == "label" || taken == "class" || taken == "target";
  return is_evident
             ? ""
             : "several columns could be the label, which is taken by its position (name it in data.label)";
}

bool has_other_fill_values(const Federation& site, const RunDescription& run) {
  const std::string theirs = run_setting(run, "data.fill");
  if (theirs.empty()) return site.is_fill_given && !site.options.changed("data.measured_fill");
  Options of_run = site.options;
  of_run.set("data.fill", theirs);
  const auto rows = site.data->client(0);
  return fill_of(of_run, "data.fill", *rows) != fill_of(site.options, "data.fill", *rows);
}

// Returns the columns whose values lie far off the given data.mean and data.deviation, which assume that a
// column spans about four deviations. With a shared scale, the server compares the sites instead.
std::vector<std::string> columns_off_the_scale(const Federation& site) {
  const auto width = static_cast<std::size_t>(site.data->shape().feature_count());
  const auto is_per_feature = [&](const char* key) {
    return site.options.changed(key) && split(site.options.text(key)).size() == width;
  };
  if (!is_per_feature("data.mean") || !is_per_feature("data.deviation")) return {};
  FeatureSums scaled(width);
  for_each_example(*site.data->client(0), [&](std::span<const float> row) { scaled.add(row); });
  std::vector<std::string> names;
  for (const auto& [feature, name] : numeric_columns(site.options, width)) {
    const double deviation = scaled.deviation(feature);
    if (std::abs(scaled.mean(feature)) > 2.5 || deviation > 10 || (deviation > 0 && deviation < 0.02))
      names.push_back(name);
  }
  return names;
}

}  // namespace

std::vector<TableDoubt> doubts_about_table(const Federation& site, const Options& given,
                                           const RunDescription& run) {
  std::vector<TableDoubt> doubts;
  if (!site.options.flag("data.own") || has_pooled_data(site.options)) return doubts;
  if (has_other_fill_values(site, run))
    doubts.push_back({"the site has its own data.fill, which is not the run's"});
  if (site.options.text("data.dataset") != "csv") return doubts;
  const DataSource table = site.data->source();
  if (std::string text = doubt_about_layout(table, given, run); !text.empty())
    doubts.push_back({std::move(text)});
  if (const auto& names = table.misfits.unusable; !names.empty())
    doubts.push_back({"no row has a usable value of " + shortened_column_list(names) +
                          " (compare names and categories with data.columns)",
                      true});
  if (const auto& names = table.misfits.unlisted; !names.empty())
    doubts.push_back({"some categories of " + shortened_column_list(names) + " are not in data.columns"});
  if (table.misfits.has_doubtful_commas)
    doubts.push_back({"commas that may stand between thousands are taken for decimal points"});
  if (const auto names = columns_off_the_scale(site); !names.empty())
    doubts.push_back({"the values of " + shortened_column_list(names) +
                      " do not fit data.mean and data.deviation (compare the units)"});
  return doubts;
}

}  // namespace gossamer
