#pragma once

#include <cstdint>
#include <filesystem>
#include <memory>

#include "core/checkpoint_schedule.h"
#include "core/versioned_model.h"
#include "server/keeper/extra_checkpoints.h"

namespace gossamer {

// Decides which rounds of a run get a checkpoint, writes the files, and removes the older ones.
class RunCheckpoints {
 public:
  RunCheckpoints(const Options& options, std::filesystem::path folder)
      : schedule_(options), folder_(std::move(folder)) {}

  void resume_at(Round round) noexcept { last_ = round; }
  // Returns whether checkpoints are on, and the last one is older than `round`.
  bool lacks(Round round) const noexcept { return schedule_.enabled() && last_ < round; }

  // Also saves between the rounds of the schedule from now on.
  void add_extra(Seconds now) {
    if (schedule_.enabled()) extra_ = std::make_shared<ExtraCheckpoints>(now);
  }
  ExtraCheckpoints* extra() const noexcept { return extra_.get(); }
  void skip(Round round) noexcept { skipped_ = round; }
  // Notes the end of a round, and returns whether to save it. A stopping run saves any round that it can.
  bool end_round(Round round, const VersionedModel& subject, Seconds now);
  void set_stopping(bool is_stopping) noexcept { is_stopping_ = is_stopping; }
  bool is_stopping() const noexcept { return is_stopping_; }

  // Writes the checkpoint. It is complete once other processes have added `client_files` files.
  void write(CheckpointWriter& writer, Round version, std::uint64_t client_files);

 private:
  bool is_last_checkpoint_complete();

  CheckpointSchedule schedule_;
  std::filesystem::path folder_;
  Round last_ = 0, skipped_ = 0;
  std::uint64_t awaited_files_ = 0;  // the last checkpoint's client files; 0 once all have been seen
  std::shared_ptr<ExtraCheckpoints> extra_;
  bool is_stopping_ = false;
};

}  // namespace gossamer
