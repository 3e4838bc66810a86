#pragma once

#include <memory>
#include <span>
#include <vector>

#include "engine/c/gossamer.h"
#include "engine/stages/pipeline_run.h"

namespace gossamer {

// Supplies the stages and examples of gossamer_pipeline() through its callback. Its failure throws RunError.
class CallbackPipelineHost final : public PipelineHost {
 public:
  // The arguments must outlive this. Resolve `options` before the run. Throws CallError for an invalid model.
  CallbackPipelineHost(const gossamer_stages& model, const Options& options);

  const ModelOutline& outline() const override { return outline_; }
  std::unique_ptr<ModelStage> make_stage(ClientId pipeline, BlockRange blocks) override;
  std::unique_ptr<BatchSource> make_source(ClientId pipeline) override;
  Evaluation evaluate(const Predict& predict) override;
  std::string save(const GatherWeights& gather, const std::filesystem::path& path) override;

  // These two serve a parameter server, which makes its own copy of all stages. Call initial_whole_model()
  // first.
  std::shared_ptr<const Parameters> initial_whole_model();
  Evaluation evaluate_whole_model(const Parameters& model);

  // Invokes the caller's function, and returns `call` with its result fields filled in.
  gossamer_stage_call call(gossamer_stage_call call) const;

 private:
  const gossamer_stages& model_;
  const Options& options_;
  ModelOutline outline_;
  std::vector<std::unique_ptr<ModelStage>> own_;
};

}  // namespace gossamer
