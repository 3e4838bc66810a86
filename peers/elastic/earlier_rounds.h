#pragma once

#include <filesystem>
#include <memory>
#include <vector>

#include "server/run_keeper.h"

namespace gossamer {

// The rounds between a run's last checkpoint and the death of its meeting point. The peers still have the
// model, so a resumed run can go on behind them. It needs their metrics, which RunKeeper::resume() cuts off,
// and the best model among them. Two files beside the checkpoints keep both. Throws RunError if it cannot
// write them.
class EarlierRounds {
 public:
  // Before RunKeeper::resume().
  EarlierRounds(const RunFolder& folder, bool resumes);

  // Whether peers that have completed this round can go on from it.
  bool lead_to(Round round, Round checkpoint) const;
  // Requires lead_to(). Records the rounds before this one again, and returns the version that the run then
  // has. The round itself is left to the peers, since the earlier process may have died while it recorded it.
  Round record_again(Round round, const VersionedModel& checkpoint, RunKeeper& keeper);
  // Instead, if the run goes on from its checkpoint.
  void drop();

  // After each commit, and before the next sum counts.
  void follow(const RunKeeper& keeper, const VersionedModel& subject);
  // The peers have ended.
  void end() const;

 private:
  void write_best(Round round, std::span<const float> model);

  std::filesystem::path metrics_file_, best_file_;
  std::vector<RoundMetrics> rounds_;
  bool has_best_file_ = false;
  Round best_round_ = 0;
  FloatBuffer best_;
};

}  // namespace gossamer
