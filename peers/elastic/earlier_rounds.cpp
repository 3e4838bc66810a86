#include "peers/elastic/earlier_rounds.h"

#include <stdexcept>
#include <system_error>
#include <utility>

#include "core/error.h"
#include "core/files.h"
#include "core/logging.h"

namespace gossamer {
namespace {

// Hands RunKeeper the stored best model, the only model that it asks for when rounds are recorded again.
class BestModel final : public VersionedModel {
 public:
  explicit BestModel(std::shared_ptr<const Parameters> model) : model_(std::move(model)) {}

  Round version() const noexcept override { return 0; }
  const std::shared_ptr<const Parameters>& model() const override { return model_; }
  void save(CheckpointWriter&) override { throw std::logic_error("BestModel: not for checkpoints"); }
  void restore(const CheckpointReader&) override { throw std::logic_error("BestModel: not for checkpoints"); }

 private:
  std::shared_ptr<const Parameters> model_;
};

void remove_if_exists(const std::filesystem::path& file) {
  std::error_code ignored;
  std::filesystem::remove(file, ignored);
}

}  // namespace

EarlierRounds::EarlierRounds(const RunFolder& folder, bool resumes)
    : metrics_file_(folder.checkpoint_dir() / "earlier_metrics.jsonl"),
      best_file_(folder.checkpoint_dir() / "best.ckpt") {
  if (!resumes) remove_files();
  if (!std::filesystem::exists(best_file_)) return;
  try {
    const CheckpointReader reader(best_file_);
    best_round_ = reader.pod<Round>("round");
    const auto model = reader.floats("model");
    best_.assign(model.begin(), model.end());
    // Keep an existing copy: it is from a process that died before its peers had connected.
    if (!std::filesystem::exists(metrics_file_))
      write_atomically(metrics_file_, read_text(folder.metrics()), Readers::owner);
    rounds_ = read_metrics(metrics_file_);
    has_best_file_ = true;
  } catch (const FileError& error) {
    log_warning(std::string(error.what()) + "; the run goes on from its checkpoint");
  }
}

bool EarlierRounds::can_continue_at(Round round, Round checkpoint) const {
  const Round last = rounds_.empty() ? 0 : rounds_.back().round;
  return has_best_file_ && last >= checkpoint && (round == last || round == last + 1);
}

Round EarlierRounds::record_rounds_before(Round round, const VersionedModel& checkpoint, RunKeeper& keeper) {
  auto model = std::make_shared<Parameters>(*checkpoint.model());
  if (best_.size() == model->values.size()) model->values = std::exchange(best_, {});
  const BestModel best(std::move(model));
  Round version = checkpoint.version();
  for (const RoundMetrics& metrics : std::exchange(rounds_, {})) {
    if (metrics.round <= version || metrics.round >= round) continue;
    keeper.commit_again(metrics, best);
    version = metrics.round;
  }
  remove_if_exists(metrics_file_);
  return version;
}

void EarlierRounds::discard() {
  rounds_.clear();
  best_ = {};
  write_best_model(0, {});
  remove_if_exists(metrics_file_);
}

void EarlierRounds::save_if_best(const RunKeeper& keeper, const VersionedModel& subject) {
  // If the best round is an earlier process's, its model is already in the file or the checkpoint.
  if (keeper.best_round() > best_round_ && keeper.best_round() == subject.version())
    write_best_model(subject.version(), subject.model()->values);
}

void EarlierRounds::remove_files() const {
  remove_if_exists(best_file_);
  remove_if_exists(metrics_file_);
}

void EarlierRounds::write_best_model(Round round, std::span<const float> model) {
  CheckpointWriter writer;
  writer.add_pod("round", round);
  writer.add_floats("model", model);
  writer.commit(best_file_);
  best_round_ = round;
}

}  // namespace gossamer
