#include "server/keeper/best_round.h"

#include <algorithm>
#include <cmath>
#include <string>
#include <utility>
#include <vector>

#include "core/logging.h"
#include "core/settings/added_methods.h"
#include "core/settings/pruning_plan.h"
#include "core/text/text.h"

namespace gossamer {

BestRound::BestRound(const Options& options)
    : metric_(followed_metric(options, has_own_loop(options))),
      eval_every_(options.integer("run.eval_every")),
      rounds_(options.integer("run.rounds")),
      patience_(options.integer("run.patience")),
      first_result_(pruning_plan(options).end_round) {
  const auto need = [&](const std::string& key) {
    if (options.schema().find(key) != nullptr && options.changed(key))
      needs_accuracy_ = key + " = " + options.raw(key);
  };
  if (metric_.name == "accuracy") {
    need("run.patience");
    need("run.target_metric");
  }
  need("run.target_accuracy");
}

// Even a training metric counts only in evaluation rounds, since peers have a common model only then.
bool BestRound::looks_at(const RoundMetrics& metrics) const noexcept {
  if (!metric_.is_of_training) return metrics.is_evaluated();
  return is_evaluation_round(metrics.round);
}

std::string BestRound::why_metric_is_missing(const RoundMetrics& metrics) const {
  if (metrics.measures.classes > 0 || metrics.measures.are_of_numbers())
    return ", since the test examples have one class or value, or the outputs are not numbers";
  std::vector<std::string> names;
  for (const auto& named : metrics.test_named) names.push_back("test_" + named.first);
  for (const auto& named : metrics.named) names.push_back("train_" + named.first);
  return std::string(metric_.is_of_training ? ", whose updates do" : ", whose evaluation does") +
         " not report it" + (names.empty() ? "" : " (the round has " + joined(names) + ")");
}

bool BestRound::add(const RoundMetrics& metrics) {
  if (metrics.round < first_result_) return false;
  if (metrics.is_evaluated() && !metrics.test_accuracy && !needs_accuracy_.empty())
    log_warning(std::exchange(needs_accuracy_, {}) + ": not used, since the evaluation of round " +
                std::to_string(metrics.round) + " reports no accuracy");
  if (!looks_at(metrics) || (!metrics.test_accuracy && metric_.name == "accuracy")) return false;
  std::int64_t absent = metric_.is_of_training ? 0 : metrics.absent_clients;
  if (const auto* const named = metric_.named_in(metrics))
    absent += std::ranges::count_if(metric_.is_of_training ? metrics.site_named : metrics.site_test_named,
                                    [&](const auto& site) { return !site.second.contains(named->first); });
  const bool is_partial = absent > 0;
  if (is_partial && !std::exchange(warned_of_absence_, true))
    log_warning("round " + std::to_string(metrics.round) + ": " + std::to_string(absent) +
                " of the clients did not evaluate the model, or reported no finite " + metric_.name +
                "; the best model is from such a round only if no round is evaluated by all");
  const std::optional<double> value = metric_.value_in(metrics);
  if (const Metric* other = metric_.stand_in(metrics.measures, !metrics.sites.empty());
      other != nullptr && !std::exchange(has_named_stand_in_, true))
    log_info("run.metric = " + metric_.name +
             ": the sites' test sets are too small to pool their scores, so the run follows " +
             std::string(other->name) + "; " +
             std::to_string(std::ranges::count_if(
                 metrics.sites, [](const SiteMeasures& site) { return site.measures.auc.has_value(); })) +
             " of " + std::to_string(metrics.sites.size()) +
             " sites have enough rows of each class for an AUC");
  if (!value && !std::exchange(warned_of_value_, true))
    log_warning("run.metric = " + metric_.name + ": has no value in round " + std::to_string(metrics.round) +
                why_metric_is_missing(metrics) + "; such a round cannot give the best model");
  if (!value || !std::isfinite(*value)) return false;
  // Check the target on a round with absent clients only if no round was complete, as for the best model.
  if (!is_partial || records_.by_all.round == 0) last_ = {metrics.round, *value};
  Record& record = is_partial ? records_.by_some : records_.by_all;
  if (record.round > 0 && !metric_.is_better(*value, record.value)) return false;
  record = {metrics.round, *value};
  return &record == &best();
}

bool BestRound::is_out_of_patience(Round round) const noexcept {
  const Round last = std::max(records_.by_all.round, records_.by_some.round);
  return patience_ > 0 && last > 0 && round - last >= patience_;
}

bool BestRound::reaches_target(Round round) const noexcept {
  return metric_.target && round > 0 && last_.round == round &&
         !metric_.is_better(*metric_.target, last_.value);
}

void BestRound::save(CheckpointWriter& writer) const {
  writer.add_text("best/metric", metric_.name);
  writer.add_pod("best/rounds", records_);
  writer.add_pod("best/last", last_);
  if (skipped_ > 0) writer.add_pod("best/skipped", skipped_);
  writer.add_pod("best/lower", std::uint8_t{metric_.lower_is_better});
}

void BestRound::restore(const CheckpointReader& reader, const RunRecorder& history) {
  if (reader.has("best/skipped")) skipped_ = reader.pod<Round>("best/skipped");
  const bool is_stored = reader.has("best/metric");
  const std::string before(is_stored ? reader.text("best/metric") : all_metrics().front().name);
  // Older checkpoints do not store whether lower is better; the metric's name then decides.
  const Metric* const known = find_metric(before);
  const bool was_lower = reader.has("best/lower") ? reader.pod<std::uint8_t>("best/lower") != 0
                                                  : known != nullptr && known->lower_is_better;
  if (before != metric_.name || was_lower != metric_.lower_is_better) {
    log_warning("run.metric = " + metric_.name + ": the run followed the " +
                (was_lower ? "smallest " : "largest ") + before +
                " so far; the best model and run.patience begin anew with the next evaluation");
  } else if (is_stored) {
    records_ = reader.pod<Records>("best/rounds");
    if (reader.has("best/last")) last_ = reader.pod<Record>("best/last");
  } else if (const auto accuracy = history.best_accuracy()) {
    records_.by_all = {history.best_round(), *accuracy};
  }
}

}  // namespace gossamer
