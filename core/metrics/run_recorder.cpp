#include <algorithm>
#include <utility>

#include "core/metrics/metrics.h"
#include "core/metrics/recorder_state.h"

namespace gossamer {

RunRecorder::RunRecorder(AppendFile file, std::optional<double> target_accuracy)
    : file_(std::move(file)), target_accuracy_(target_accuracy) {}

RunRecorder::RunRecorder(const std::filesystem::path& metrics_file, std::optional<double> target_accuracy)
    : RunRecorder(AppendFile(metrics_file, AppendFile::Start::empty), target_accuracy) {}

RunRecorder RunRecorder::resume(const std::filesystem::path& metrics_file,
                                std::optional<double> target_accuracy, std::string_view state) {
  const auto [totals, last_round, last_evaluated, samples] = recorder_state_from_json(state);
  const std::vector<RoundMetrics> history = cut_metrics(metrics_file, last_round);
  RunRecorder recorder(AppendFile(metrics_file, AppendFile::Start::at_end), target_accuracy);
  recorder.totals_ = totals;
  recorder.last_round_ = recorder.best_round_ = last_round;
  recorder.last_evaluated_ = last_evaluated;
  recorder.samples_ = samples;
  recorder.follow_again(history);
  return recorder;
}

void RunRecorder::add(const RoundMetrics& metrics) {
  file_.append(to_json(metrics) + '\n');
  last_round_ = metrics.round;
  samples_ += metrics.samples;
  totals_.rounds = metrics.round;
  totals_.bytes_up += metrics.bytes_up;
  totals_.bytes_down += metrics.bytes_down;
  totals_.bytes_control += metrics.bytes_control;
  totals_.time_s = metrics.time_s;
  totals_.wall_s = metrics.wall_s;
  totals_.epsilon = metrics.epsilon;
  totals_.epsilon_outsiders = metrics.epsilon_outsiders;
  totals_.compression = metrics.compression;
  if (metrics.sums_given_up)
    totals_.sums_given_up = totals_.sums_given_up.value_or(0) + *metrics.sums_given_up;
  if (metrics.seconds) {
    if (!totals_.seconds) totals_.seconds.emplace();
    totals_.seconds->add(*metrics.seconds);
  }
  if (metrics.energy) {
    const Energy before = totals_.energy.value_or(Energy{});
    totals_.energy =
        Energy{before.computing_j + metrics.energy->computing_j, before.radio_j + metrics.energy->radio_j,
               before.waiting_j + metrics.energy->waiting_j};
  }
  if (!metrics.client_accuracy.empty() || !metrics.sites.empty()) {
    totals_.client_accuracy = metrics.client_accuracy;
    totals_.sites = metrics.sites;
  }
  follow_evaluation(metrics);
}

void RunRecorder::follow_evaluation(const RoundMetrics& metrics) {
  if (!metrics.is_evaluated()) return;
  totals_.final_measures = metrics.measures;
  totals_.final_measures.loss = metrics.test_loss;
  totals_.final_named = metrics.test_named;
  if (metrics.test_accuracy) follow_accuracy(metrics.round, *metrics.test_accuracy);
}

void RunRecorder::add_initial(const RoundMetrics& metrics) { file_.append(to_json(metrics) + '\n'); }

void RunRecorder::follow_accuracy(Round round, double accuracy) {
  if (target_accuracy_ && !totals_.rounds_to_target && accuracy >= *target_accuracy_) {
    double reached = static_cast<double>(round);
    if (totals_.best_test_accuracy) {
      const double before = *totals_.best_test_accuracy;
      const double share =
          before < *target_accuracy_ ? (*target_accuracy_ - before) / (accuracy - before) : 0;
      reached = static_cast<double>(last_evaluated_) + share * static_cast<double>(round - last_evaluated_);
    }
    totals_.rounds_to_target = reached;
  }
  totals_.final_test_accuracy = accuracy;
  if (!totals_.best_test_accuracy || accuracy > *totals_.best_test_accuracy) best_round_ = round;
  totals_.best_test_accuracy = std::max(totals_.best_test_accuracy.value_or(accuracy), accuracy);
  last_evaluated_ = round;
}

// Recomputes the best accuracy and the round that reached the target, which may have changed since the
// checkpoint. Does nothing unless the history is complete.
void RunRecorder::follow_again(const std::vector<RoundMetrics>& history) {
  if (std::ssize(history) - std::ranges::count(history, 0, &RoundMetrics::round) != totals_.rounds) return;
  totals_.best_test_accuracy.reset();
  totals_.rounds_to_target.reset();
  for (const RoundMetrics& metrics : history) {
    if (metrics.test_accuracy && metrics.round > 0) follow_accuracy(metrics.round, *metrics.test_accuracy);
  }
}

void RunRecorder::note(ClientFault fault) {
  if (totals_.faults.size() < RunSummary::kMostFaults) totals_.faults.push_back(std::move(fault));
}

RunSummary RunRecorder::summary(std::string model_sha256, std::string stopped_by) const {
  RunSummary summary = totals_;
  summary.samples_per_s = summary.wall_s > 0 ? static_cast<double>(samples_) / summary.wall_s : 0;
  summary.peak_rss_mb = gossamer::peak_rss_mb();
  summary.model_sha256 = std::move(model_sha256);
  summary.stopped_by = std::move(stopped_by);
  return summary;
}

std::string RunRecorder::state() const {
  return to_json(RecorderState{totals_, last_round_, last_evaluated_, samples_});
}

}  // namespace gossamer
