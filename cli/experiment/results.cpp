#include "cli/experiment/results.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <iomanip>
#include <numeric>
#include <sstream>

#include "core/error.h"
#include "core/text/text.h"

namespace gossamer::experiment {
namespace {

struct NumberFormat {
  double scale = 1;
  int decimals = 0;
  std::string unit{};

  std::string format_value(double value) const {
    std::ostringstream text;
    text << std::fixed << std::setprecision(decimals) << scale * value;
    return text.str();
  }
};

int decimals_for_digits(int digits, double value) {
  if (value == 0 || !std::isfinite(value)) return 0;
  return std::clamp(digits - 1 - static_cast<int>(std::floor(std::log10(std::abs(value)))), 0, 12);
}

NumberFormat plain_number_format(double value, const Measure& measure) {
  return measure.is_percent() ? NumberFormat{100, 2, "%"} : NumberFormat{1, decimals_for_digits(4, value)};
}

NumberFormat rounded_number_format(double value, const Measure& measure, int more_digits) {
  if (measure.is_percent()) return {100, 2 + more_digits, "%"};
  const std::string& quantity = measure.kind == Measure::Kind::needed ? measure.clock : measure.field;
  if (quantity == "round")
    return {1, value == std::floor(value) ? 0 : decimals_for_digits(2 + more_digits, value)};
  NumberFormat notation;
  if (quantity == "time" || quantity.ends_with("_s")) notation.unit = " s";
  if (quantity.starts_with("bytes")) {
    constexpr std::array kUnits{" B", " kB", " MB", " GB", " TB"};
    std::size_t unit = 0;
    for (; notation.scale * value >= 999.5 && unit + 1 < kUnits.size(); ++unit) notation.scale /= 1000;
    notation.unit = kUnits.at(unit);
  }
  notation.decimals = decimals_for_digits(3 + more_digits, notation.scale * value);
  return notation;
}

std::string format_sample(const SeedValues& sample, const Measure& measure, const NumberFormat& notation,
                          bool with_deviation) {
  const auto share = [&](std::size_t count) {
    const std::size_t all = sample.values.size();
    return count == all ? std::string() : " in " + std::to_string(count) + " of " + std::to_string(all);
  };
  const double mean = sample.mean();
  if (std::isnan(mean)) return "not recorded";
  std::string diverged = "diverged" + share(sample.diverged);
  if (std::isinf(mean)) {
    if (sample.diverged > 0) return diverged;
    const auto missing = std::ranges::count_if(sample.values, [](double value) { return std::isinf(value); });
    return (measure.kind == Measure::Kind::needed ? "not reached" : "no value") +
           share(static_cast<std::size_t>(missing));
  }
  return notation.format_value(mean) +
         (with_deviation ? " ± " + notation.format_value(sample.deviation()) : "") + notation.unit +
         (sample.diverged > 0 ? ", " + diverged : "");
}

}  // namespace

std::optional<std::size_t> winning_trial(const Cell& cell, RunStore& store) {
  if (!cell.search) return 0;
  const SettingSearch& search = *cell.search;
  // The best accuracy breaks the tie between trials that never reach the measure's target.
  const Measure accuracy{"best test_accuracy", Measure::Kind::best};
  std::vector<std::pair<double, double>> scores;
  for (const Keys& trial : search.trials) {
    if (!store.outcome_of(trial)) return std::nullopt;
    const double value = store.value_of(trial, search.by);
    if (std::isnan(value))
      throw ConfigError("search." + search.keys.front() + ": " + store.folder_of(trial).string() +
                        " has not recorded " + search.by.field + "; expected another measure as search_by");
    scores.emplace_back(search.by.lower_is_better() ? -value : value,
                        std::isinf(value) ? std::fmax(0, store.value_of(trial, accuracy)) : 0);
  }
  return static_cast<std::size_t>(std::ranges::max_element(scores) - scores.begin());
}

std::vector<Keys> finished_runs(const Cell& cell, RunStore& store) {
  const auto winner = winning_trial(cell, store);
  if (!winner) return {};
  std::vector<Keys> runs = runs_per_seed(cell, *winner);
  if (std::ranges::any_of(runs, [&](const Keys& run) { return !store.outcome_of(run); })) runs.clear();
  return runs;
}

double SeedValues::mean() const {
  return std::accumulate(values.begin(), values.end(), 0.0) / static_cast<double>(values.size());
}

double SeedValues::deviation() const {
  const double centre = mean();
  if (values.size() < 2 || !std::isfinite(centre)) return 0;
  double squares = 0;
  for (const double value : values) squares += (value - centre) * (value - centre);
  return std::sqrt(squares / static_cast<double>(values.size() - 1));
}

std::optional<SeedValues> values_over_seeds(const Cell& cell, const Measure& measure, RunStore& store) {
  SeedValues sample;
  for (const Keys& run : finished_runs(cell, store)) {
    sample.values.push_back(store.value_of(run, measure));
    if (store.outcome_of(run).value_or(RunOutcome{}).diverged) ++sample.diverged;
  }
  if (sample.values.empty()) return std::nullopt;
  return sample;
}

std::string to_text(const SeedValues& sample, const Measure& measure) {
  return format_sample(sample, measure, plain_number_format(sample.mean(), measure),
                       sample.values.size() > 1);
}

std::string rounded_text(const SeedValues& sample, const Measure& measure, int more_digits) {
  return format_sample(sample, measure, rounded_number_format(sample.mean(), measure, more_digits),
                       sample.deviation() > 0);
}

std::string measure_heading(const Measure& measure) {
  std::string text = measure.text;
  if (measure.kind == Measure::Kind::needed) {
    // Rounded, because 100 * 0.57 is not 57 in binary.
    text = (measure.clock == "round" ? "rounds" : measure.clock) + " to " +
           shortest(std::round(1e8 * measure.bound) / 1e6) + "%";
  } else if (measure.field.ends_with("_s")) {
    text.erase(text.find(measure.field) + measure.field.size() - 2, 2);
  }
  std::ranges::replace(text, '_', ' ');
  return text;
}

}  // namespace gossamer::experiment
