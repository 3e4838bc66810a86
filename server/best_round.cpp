#include "server/best_round.h"

#include <algorithm>
#include <cmath>
#include <string>
#include <utility>

#include "core/logging.h"
#include "core/pruning_plan.h"

namespace gossamer {

const Metric& chosen_metric(const Options& options) {
  if (options.schema().find("run.metric") == nullptr) return all_metrics().front();
  return *find_metric(options.text("run.metric"));
}

BestRound::BestRound(const Options& options)
    : metric_(&chosen_metric(options)), first_result_(pruning_plan(options).end_round) {
  const auto need = [&](const std::string& key) {
    if (options.schema().find(key) != nullptr && options.changed(key))
      needs_accuracy_ = key + " = " + options.raw(key);
  };
  if (metric_->value == &Measures::accuracy) need("run.patience");
  need("run.target_accuracy");
}

std::optional<double> BestRound::value_of(const RoundMetrics& metrics) const {
  if (metric_->value != &Measures::accuracy) return measures_of(metrics).*metric_->value;
  return metrics.measures.r2 ? metrics.measures.r2 : metrics.test_accuracy;
}

bool BestRound::add(const RoundMetrics& metrics) {
  if (!metrics.is_evaluated() || metrics.round < first_result_) return false;
  if (!metrics.test_accuracy && !needs_accuracy_.empty())
    log_warning(std::exchange(needs_accuracy_, {}) + ": not used, since the evaluation of round " +
                std::to_string(metrics.round) + " reports no accuracy");
  if (!metrics.test_accuracy && metric_->value == &Measures::accuracy) return false;
  if (metrics.absent_clients > 0 && !std::exchange(warned_of_absence_, true))
    log_warning("round " + std::to_string(metrics.round) + ": " + std::to_string(metrics.absent_clients) +
                " of the clients did not evaluate the model; best_model.pt is from such a round only if no "
                "round is evaluated by all");
  const std::optional<double> value = value_of(metrics);
  if (!value && !std::exchange(warned_of_value_, true))
    log_warning("run.metric = " + std::string(metric_->name) + ": has no value in round " +
                std::to_string(metrics.round) +
                (metrics.measures.classes == 0 && !metrics.measures.are_of_numbers()
                     ? ", whose evaluation does not report it"
                     : ", since the test examples have one class or value, or the outputs are not numbers") +
                "; such a round cannot give best_model.pt");
  if (!value || !std::isfinite(*value)) return false;
  Record& record = metrics.absent_clients > 0 ? records_.by_some : records_.by_all;
  if (record.round > 0 && (metric_->lower_is_better ? *value >= record.value : *value <= record.value))
    return false;
  record = {metrics.round, *value};
  return &record == &best();
}

Round BestRound::rounds_without_gain(Round round) const noexcept {
  const Round last = std::max(records_.by_all.round, records_.by_some.round);
  return last > 0 ? round - last : 0;
}

void BestRound::save(CheckpointWriter& writer) const {
  writer.add_text("best/metric", std::string(metric_->name));
  writer.add_pod("best/rounds", records_);
}

void BestRound::restore(const CheckpointReader& reader, const RunRecorder& history) {
  const bool is_stored = reader.has("best/metric");
  const std::string before(is_stored ? reader.text("best/metric") : all_metrics().front().name);
  if (before != metric_->name) {
    log_warning("run.metric = " + std::string(metric_->name) + ": the run followed " + before +
                " so far; best_model.pt and run.patience begin anew with the next evaluation");
  } else if (is_stored) {
    records_ = reader.pod<Records>("best/rounds");
  } else if (const auto accuracy = history.best_accuracy()) {
    records_.by_all = {history.best_round(), *accuracy};
  }
}

}  // namespace gossamer
