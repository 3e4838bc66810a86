#pragma once

#include <filesystem>
#include <memory>
#include <vector>

#include "server/keeper/run_keeper.h"

namespace gossamer {

// The rounds between a run's last checkpoint and the crash of its rendezvous. The peers still have the model,
// so a resumed run can continue after these rounds. It needs their metrics, which RunKeeper::resume() cuts
// off, and their best model. Two files beside the checkpoints keep both. Throws RunError if a write fails.
class EarlierRounds {
 public:
  // Loads the two files if the run resumes, or else removes them. Must run before RunKeeper::resume().
  EarlierRounds(const RunFolder& folder, bool resumes);

  // Returns whether the run can continue with peers that have completed this round.
  bool can_continue_at(Round round, Round checkpoint) const;
  // Records the rounds before `round` again, and returns the run's new version. Leaves `round` itself to the
  // peers, since the earlier process may have died while recording it. Requires can_continue_at().
  Round record_rounds_before(Round round, const VersionedModel& checkpoint, RunKeeper& keeper);
  // Discards the earlier rounds, if the run continues from its checkpoint instead.
  void discard();

  // Saves the model if it is the best so far. Call after each commit, before the next all-reduce counts.
  void save_if_best(const RunKeeper& keeper, const VersionedModel& subject);
  // Removes the two files, once the peers have ended.
  void remove_files() const;

 private:
  void write_best_model(Round round, std::span<const float> model);

  std::filesystem::path metrics_file_, best_file_;
  std::vector<RoundMetrics> rounds_;
  bool has_best_file_ = false;
  Round best_round_ = 0;
  FloatBuffer best_;
};

}  // namespace gossamer
