#pragma once

#include <functional>
#include <memory>
#include <string>

#include "core/versioned_model.h"
#include "pipeline/stage_group.h"
#include "server/run_keeper.h"

namespace gossamer {

// A model that stays in the stages of one pipeline, or of a ring of them.
class ResidentModel final : public VersionedModel {
 public:
  // `options` and `group` outlive it.
  ResidentModel(const Options& options, const ModelOutline& model, StageGroup& group);

  Round version() const noexcept override { return version_; }
  // Has the layout alone.
  const std::shared_ptr<const Parameters>& model() const override { return outline_; }
  // False during a round, and after the loss of a stage.
  bool can_save() const noexcept override { return is_whole_ && group_.is_intact(); }
  void save(CheckpointWriter& writer) override;
  void restore(const CheckpointReader& reader) override;

  // Trains until the end, and returns its reason. A stop completes the open round.
  std::string train(RunKeeper& keeper, const std::function<bool()>& stop_requested);

 private:
  RoundMetrics train_round(RunKeeper& keeper);

  const Options& options_;
  StageGroup& group_;
  std::shared_ptr<const Parameters> outline_;
  Round version_ = 0;
  bool is_whole_ = true;
};

}  // namespace gossamer
