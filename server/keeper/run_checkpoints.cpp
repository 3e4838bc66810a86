#include "server/keeper/run_checkpoints.h"

#include <system_error>

#include "core/run_folder.h"

namespace gossamer {

bool RunCheckpoints::end_round(Round round, const VersionedModel& subject, Seconds now) {
  if (extra_) extra_->round_ended(now);
  if (round == skipped_) return false;
  // is_last_checkpoint_complete() adds the cost of the clients' files, which may postpone the extra
  // checkpoint.
  const bool is_extra = extra_ && extra_->is_due() && is_last_checkpoint_complete() && extra_->is_due();
  return schedule_.due(round) || ((is_stopping_ || is_extra) && subject.can_save());
}

void RunCheckpoints::write(CheckpointWriter& writer, Round version, std::uint64_t client_files) {
  if (client_files > 0) writer.add_pod(kClientFilesSection, client_files);
  writer.commit(checkpoint_path(folder_, version));
  if (client_files == 0 || is_last_checkpoint_complete()) prune_checkpoints(folder_, last_);
  awaited_files_ = client_files;
  last_ = version;
}

bool RunCheckpoints::is_last_checkpoint_complete() {
  if (awaited_files_ == 0) return true;
  const auto files = client_checkpoint_files(folder_, last_);
  if (files.size() < awaited_files_) return false;
  awaited_files_ = 0;
  for (const std::filesystem::path& file : files) {
    std::error_code error;
    const auto bytes = static_cast<double>(std::filesystem::file_size(file, error));
    if (extra_ && !error) extra_->add_cost(last_, bytes / ExtraCheckpoints::kBytesPerSecond);
  }
  return true;
}

}  // namespace gossamer
