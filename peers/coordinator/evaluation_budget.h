#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "core/checkpoint.h"
#include "core/options.h"

namespace gossamer {

// Plans the rounds after which peers send their models for an evaluation. Unless the user has chosen
// run.eval_every, these get a quarter of the training's bytes. One is due while their account is not in debt,
// so the first does not wait. The plan follows from the peers' reports alone.
class EvaluationBudget {
 public:
  // `cost`: the bytes of an evaluation. `lead`: how many rounds after the last closed one must be planned.
  EvaluationBudget(const Options& options, double cost, Round lead);

  // Plans the rounds that may begin once `version` is closed. `bytes` are that round's, if they are known.
  void plan_after(Round version, std::optional<std::uint64_t> bytes = std::nullopt);
  // Holds from the last closed round to the last planned one. The run's last round needs no plan.
  bool evaluates(Round round) const;

  void save(CheckpointWriter& writer) const;
  void restore(const CheckpointReader& reader, Round version);

 private:
  static constexpr char kNothing = '-', kEvaluation = 'e';

  struct Account {
    Round first = 1;     // the round of plan_.front()
    double income = -1;  // per round; negative until a round is closed
    double balance = 0;
    double unused = 0;  // stored checkpoints have this field
  };

  char plan_round(Round round);

  const double cost_;
  const Round lead_, eval_every_;
  const bool expects_many_bytes_;
  const bool sends_copies_;  // on resuming, as part of the first round's bytes
  bool is_limited_;
  bool keeps_income_ = false;
  Account account_;
  std::string plan_;
};

}  // namespace gossamer
