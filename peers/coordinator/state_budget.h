#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "core/checkpoint.h"
#include "core/checkpoint_schedule.h"

namespace gossamer {

// Plans the rounds after which peers send their states. Unless the user has chosen the intervals, evaluations
// and checkpoints together get a quarter of the training's bytes. Each kind has an account, and is due while
// that is not in debt, so the first of each kind does not wait. The plan follows from the peers' reports
// alone.
class StateBudget {
 public:
  struct Costs {
    double evaluation = 0, checkpoint = 0;  // in bytes; a checkpoint's states also serve an evaluation
  };

  // `lead`: how many rounds after the last closed one must be planned.
  StateBudget(const Options& options, Costs costs, Round lead);

  // Plans the rounds that may begin once `version` is closed. `bytes` are that round's, if they are known.
  void plan_after(Round version, std::optional<std::uint64_t> bytes = std::nullopt);
  // These hold from the last closed round to the last planned one. The run's last round needs no plan.
  bool evaluates(Round round) const {
    return round % eval_every_ == 0 && (!limits_evaluations_ || plan_of(round) != kNothing);
  }
  bool saves(Round round) const {
    return schedule_.due(round) && (!limits_checkpoints_ || plan_of(round) == kCheckpoint);
  }
  // Returns whether the bytes that the plan leaves over cover a checkpoint after this round, and takes them.
  bool pay_for_extra_checkpoint(Round round);

  void save(CheckpointWriter& writer) const;
  void restore(const CheckpointReader& reader, Round version);

 private:
  static constexpr char kNothing = '-', kEvaluation = 'e', kCheckpoint = 'c';

  struct Accounts {
    Round first = 1;     // the round of plan_.front()
    double income = -1;  // per round; negative until a round is closed
    double evaluations = 0, checkpoints = 0;
  };

  char plan_of(Round round) const;
  char plan_round(Round round);
  double cost_of_checkpoint(bool is_evaluated) const {
    return costs_.checkpoint - (is_evaluated ? costs_.evaluation : 0);
  }

  const Costs costs_;
  const Round lead_, eval_every_;
  const CheckpointSchedule schedule_;
  const bool expects_many_bytes_;
  const bool sends_copies_;  // on resuming, as part of the first round's bytes
  bool limits_evaluations_, limits_checkpoints_;
  bool keeps_income_ = false;
  Accounts accounts_;
  std::string plan_;
  double spare_ =
      0;  // the account of extra checkpoints, which depend on the clock, so the plan must not read it
};

}  // namespace gossamer
