#pragma once

#include <memory>
#include <span>
#include <vector>

#include "engine/c/gossamer.h"
#include "engine/stages/pipeline_run.h"

namespace gossamer {

// The stages and examples of gossamer_pipeline(). A failure of the caller's function throws RunError.
class CalledStages final : public PipelineHost {
 public:
  // Both outlive it; `options` has to be resolved before the run. Throws CallError for an invalid model.
  CalledStages(const gossamer_stages& model, const Options& options);

  const ModelOutline& outline() const override { return outline_; }
  std::unique_ptr<ModelStage> make_stage(ClientId pipeline, BlockRange blocks) override;
  std::unique_ptr<BatchSource> make_source(ClientId pipeline) override;
  Evaluation evaluate(const Predict& predict) override;
  std::string save(const Gather& gather, const std::filesystem::path& path) override;

  // For a parameter server, which makes all stages for itself. The first comes first.
  std::shared_ptr<const Parameters> first_values();
  Evaluation evaluate_whole(const Parameters& model);

  // Returns the call with its results.
  gossamer_stage_call call(gossamer_stage_call call) const;

 private:
  const gossamer_stages& model_;
  const Options& options_;
  ModelOutline outline_;
  std::vector<std::unique_ptr<ModelStage>> own_;
};

}  // namespace gossamer
