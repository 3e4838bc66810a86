#pragma once

#include <optional>
#include <string>
#include <utility>

#include "core/checkpoint.h"
#include "core/metrics/followed_metric.h"
#include "core/metrics/metrics.h"
#include "core/options.h"

namespace gossamer {

// Follows run.metric over the rounds, for the best model, run.patience and run.target_metric. A round that
// lacks some clients' values has other test examples, so it competes only with such rounds, and is the best
// only as long as no round was evaluated by all.
class BestRound {
 public:
  struct Record {
    Round round = 0;  // 0 before the first value
    double value = 0;
  };

  explicit BestRound(const Options& options);

  // Returns whether this round is now the best. Warns once of absent clients, and of a missing metric.
  bool add(const RoundMetrics& metrics);
  const Record& best() const noexcept {
    return records_.by_all.round > 0 ? records_.by_all : records_.by_some;
  }
  // Returns whether run.patience rounds lie between the last improvement and this round.
  bool is_out_of_patience(Round round) const noexcept;
  // Returns whether run.eval_every includes this round, or it is the run's last.
  bool is_evaluation_round(Round round) const noexcept {
    return (round % eval_every_ == 0 && round != skipped_) || round == rounds_;
  }
  // Makes this round no evaluation round.
  void skip(Round round) noexcept { skipped_ = round; }
  // Undoes that, and returns whether this round was skipped.
  bool unskip(Round round) noexcept { return std::exchange(skipped_, -1) == round; }
  // Returns whether run.metric should have a value in this round.
  bool looks_at(const RoundMetrics& metrics) const noexcept;
  // Returns whether this round has the latest value, and the value has reached run.target_metric.
  bool reaches_target(Round round) const noexcept;
  const FollowedMetric& metric() const noexcept { return metric_; }

  void save(CheckpointWriter& writer) const;
  // Restores the records, from `history` if an earlier release wrote the checkpoint. Another run.metric
  // starts them anew, since the earlier models are gone.
  void restore(const CheckpointReader& reader, const RunRecorder& history);

 private:
  struct Records {
    Record by_all, by_some;
  };
  std::string why_metric_is_missing(const RoundMetrics& metrics) const;

  FollowedMetric metric_;
  Round eval_every_, rounds_, patience_;
  Round first_result_ = 0;  // models before this round are not fully pruned, and do not compete
  Round skipped_ = -1;
  Records records_;
  Record last_;
  // The setting to warn about if a user's loop reports no accuracy. Empty if none needs it, or after the
  // warning.
  std::string needs_accuracy_;
  bool warned_of_absence_ = false, warned_of_value_ = false, has_named_stand_in_ = false;
};

}  // namespace gossamer
