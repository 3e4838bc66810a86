#pragma once

#include <functional>
#include <memory>
#include <string>

#include "core/versioned_model.h"
#include "pipeline/stage_group.h"
#include "server/keeper/run_keeper.h"

namespace gossamer {

// A model without a parameter server, whose weights stay in the stages of one pipeline or a ring of them.
class StageResidentModel final : public VersionedModel {
 public:
  // `options` and `group` must outlive this object.
  StageResidentModel(const Options& options, const ModelOutline& model, StageGroup& group);

  Round version() const noexcept override { return version_; }
  // Returns a model with a layout but no values.
  const std::shared_ptr<const Parameters>& model() const override { return outline_; }
  // Returns false during a round, and after the loss of a stage.
  bool can_save() const noexcept override { return is_whole_ && group_.is_intact(); }
  void save(CheckpointWriter& writer) override;
  void restore(const CheckpointReader& reader) override;

  // Trains to the end, and returns the reason for it. A request to stop first completes the open round.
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
