#include "cli/experiment/results.h"

#include <algorithm>
#include <cmath>
#include <iomanip>
#include <numeric>
#include <sstream>

#include "core/error.h"

namespace gossamer::experiment {
namespace {

// With the decimals that four digits of `like` need.
std::string digits_of(double value, double like, const Measure& measure) {
  const int magnitude = like == 0 ? 3 : static_cast<int>(std::floor(std::log10(std::abs(like))));
  std::ostringstream text;
  text << std::fixed << std::setprecision(measure.is_percent() ? 2 : std::clamp(3 - magnitude, 0, 12))
       << (measure.is_percent() ? 100 * value : value);
  return text.str();
}

}  // namespace

std::optional<std::size_t> winner_of(const Cell& cell, Store& store) {
  if (!cell.search) return 0;
  const Search& search = *cell.search;
  // If no trial reaches a target, the accuracy decides.
  const Measure accuracy{"best test_accuracy", Measure::Kind::best};
  std::vector<std::pair<double, double>> scores;
  for (const Keys& trial : search.trials) {
    if (!store.outcome_of(trial)) return std::nullopt;
    const double value = store.value_of(trial, search.by);
    if (std::isnan(value))
      throw ConfigError("search." + search.key + ": " + store.folder_of(trial).string() +
                        " has not recorded " + search.by.field + "; expected another measure as search_by");
    scores.emplace_back(search.by.lower_is_better() ? -value : value,
                        std::isinf(value) ? std::fmax(0, store.value_of(trial, accuracy)) : 0);
  }
  return static_cast<std::size_t>(std::ranges::max_element(scores) - scores.begin());
}

std::vector<Keys> finished_runs(const Cell& cell, Store& store) {
  const auto winner = winner_of(cell, store);
  if (!winner) return {};
  std::vector<Keys> runs = runs_of(cell, *winner);
  if (std::ranges::any_of(runs, [&](const Keys& run) { return !store.outcome_of(run); })) runs.clear();
  return runs;
}

double Sample::mean() const {
  return std::accumulate(values.begin(), values.end(), 0.0) / static_cast<double>(values.size());
}

double Sample::deviation() const {
  const double centre = mean();
  if (values.size() < 2 || !std::isfinite(centre)) return 0;
  double squares = 0;
  for (const double value : values) squares += (value - centre) * (value - centre);
  return std::sqrt(squares / static_cast<double>(values.size() - 1));
}

std::optional<Sample> sample_of(const Cell& cell, const Measure& measure, Store& store) {
  Sample sample;
  for (const Keys& run : finished_runs(cell, store)) {
    sample.values.push_back(store.value_of(run, measure));
    if (store.outcome_of(run).value_or(Outcome{}).diverged) ++sample.diverged;
  }
  if (sample.values.empty()) return std::nullopt;
  return sample;
}

std::string to_text(double value, const Measure& measure) {
  return digits_of(value, value, measure) + (measure.is_percent() ? "%" : "");
}

std::string to_text(const Sample& sample, const Measure& measure) {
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
  return digits_of(mean, mean, measure) +
         (sample.values.size() > 1 ? " ± " + digits_of(sample.deviation(), mean, measure) : "") +
         (measure.is_percent() ? "%" : "") + (sample.diverged > 0 ? ", " + diverged : "");
}

}  // namespace gossamer::experiment
