#include "cli/experiment/measure.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <nlohmann/json.hpp>
#include <numeric>

#include "cli/experiment/words.h"
#include "core/error.h"
#include "core/files.h"

namespace gossamer::experiment {
namespace {

constexpr double kNotMeasured = std::numeric_limits<double>::quiet_NaN();

bool is_test_score(const std::string& field) {
  return field.starts_with("test_") && field != "test_loss" && field != "test_rmse" && field != "test_mae";
}

void parse_clock_bound(Measure& measure, const std::string& clock, const std::string& bound) {
  const std::vector<std::string> clocks{"round", "time", "bytes", "bytes_up", "samples"};
  if (!std::ranges::contains(clocks, clock)) throw ConfigError(clock + ": " + expected_one_of(clock, clocks));
  const auto number = parse_number_or_percent(bound);
  if (!number || *number <= 0) throw ConfigError(bound + ": expected a number above 0");
  measure.clock = clock;
  measure.bound = *number;
}

std::vector<double> history_column(const History& history, const std::string& field) {
  const auto found = history.columns.find(field);
  return found == history.columns.end() ? std::vector<double>() : found->second;
}

// Returns the value of `clock` (rounds, time, bytes or samples so far) at the end of each round.
std::vector<double> cumulative_cost_by_round(const History& history, const std::string& clock) {
  if (clock == "round" || clock == "time") return history_column(history, clock == "time" ? "time_s" : clock);
  std::vector<double> counts = history_column(history, clock == "bytes" ? "bytes_up" : clock);
  if (clock == "bytes" && !history.between_peers) {
    const std::vector<double> down = history_column(history, "bytes_down");
    for (std::size_t i = 0; i < down.size() && i < counts.size(); ++i) counts[i] += down[i];
  }
  std::partial_sum(counts.begin(), counts.end(), counts.begin());
  return counts;
}

// Returns when the best accuracy so far reaches the bound, interpolated linearly as by McMahan et al.
double cost_to_reach_accuracy(const Measure& measure, const std::vector<double>& accuracy,
                              const std::vector<double>& clock) {
  double best = kNotMeasured;
  double since = 0;
  for (std::size_t i = 0; i < accuracy.size() && i < clock.size(); ++i) {
    if (std::isnan(accuracy[i])) continue;
    if (accuracy[i] >= measure.bound)
      return std::isnan(best) ? clock[i]
                              : std::lerp(since, clock[i], (measure.bound - best) / (accuracy[i] - best));
    best = std::fmax(best, accuracy[i]);
    since = clock[i];
  }
  return measure.worst();
}

}  // namespace

bool Measure::lower_is_better() const { return kind == Kind::needed || !is_test_score(field); }

bool Measure::is_percent() const {
  return kind != Kind::needed && kind != Kind::total && field.ends_with("accuracy");
}

double Measure::worst() const {
  return (lower_is_better() ? 1 : -1) * std::numeric_limits<double>::infinity();
}

Measure parse_measure(const std::string& text) {
  const std::vector<std::string> words = split_and_trim(text, " \t");
  Measure measure{text};
  if (words.size() == 3 && words[1] == "to") {
    measure.kind = Measure::Kind::needed;
    parse_clock_bound(measure, words[0], words[2]);
    if (measure.bound > 1) throw ConfigError(words[2] + ": expected an accuracy, such as 0.97 or 97%");
    return measure;
  }
  const std::map<std::string, Measure::Kind> kinds{{"final", Measure::Kind::last},
                                                   {"best", Measure::Kind::best},
                                                   {"mean", Measure::Kind::mean},
                                                   {"total", Measure::Kind::total}};
  const bool is_bounded = words.size() == 5 && words[2] == "until";
  if ((words.size() != 2 && !is_bounded) || !kinds.contains(words[0]))
    throw ConfigError(
        "expected final, best, mean or total and a field of metrics.jsonl, or such as time to 97%");
  measure.kind = kinds.at(words[0]);
  measure.field = words[1];
  if (is_bounded) parse_clock_bound(measure, words[3], words[4]);
  return measure;
}

History read_history(const std::filesystem::path& metrics_file) {
  History history;
  std::size_t rounds = 0;
  for (const std::string& line : split_and_trim(read_text(metrics_file), "\n")) {
    auto round = nlohmann::json::parse(line, nullptr, false);
    if (!round.is_object())
      throw FileError(metrics_file.string() + ":" + std::to_string(rounds + 1) +
                      ": not a JSON object; delete the folder, and the run is made again");
    // A loop's own r2 stands in for test_r2, so that it can share a table with the built-in methods.
    const nlohmann::json own = round.value("test_metrics", nlohmann::json::object());
    for (const auto& item : own.items()) {
      if (nlohmann::json& field = round["test_" + item.key()]; field.is_null()) field = item.value();
    }
    for (const auto& item : round.items()) {
      if (!item.value().is_number()) continue;
      std::vector<double>& column = history.columns[item.key()];
      column.resize(rounds, kNotMeasured);
      column.push_back(item.value().get<double>());
    }
    ++rounds;
  }
  return history;
}

double measure_value(const Measure& measure, const History& history) {
  const std::vector<double> column = history_column(history, measure.field);
  if (column.empty()) return history.diverged ? measure.worst() : kNotMeasured;
  const std::vector<double> clock = cumulative_cost_by_round(history, measure.clock);
  if (measure.kind == Measure::Kind::needed) return cost_to_reach_accuracy(measure, column, clock);
  if (history.diverged && measure.kind != Measure::Kind::best) return measure.worst();
  std::vector<double> values;
  for (std::size_t i = 0; i < column.size(); ++i) {
    if (!std::isnan(column[i]) && (i >= clock.size() || clock[i] <= measure.bound))
      values.push_back(column[i]);
  }
  if (values.empty()) return measure.worst();
  if (measure.kind == Measure::Kind::last) {
    // A loss that has diverged counts as the worst value. It is recorded as null, so its column ends before
    // that of the accuracy.
    const bool ends_early =
        measure.clock.empty() && column.size() < history_column(history, "test_accuracy").size();
    return ends_early ? measure.worst() : values.back();
  }
  if (measure.kind == Measure::Kind::best)
    return measure.lower_is_better() ? std::ranges::min(values) : std::ranges::max(values);
  const double total = std::accumulate(values.begin(), values.end(), 0.0);
  return measure.kind == Measure::Kind::total ? total : total / static_cast<double>(values.size());
}

}  // namespace gossamer::experiment
