#pragma once

#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "engine/run.h"
#include "pipeline/stage_group.h"

// The callbacks of a pipeline-parallel run (docs/pipelines.md). All functions of this header block, call the
// host on the calling thread, and throw like run_to_end().
//
// With a parameter server the leader's RunSetup is that of any server. Otherwise `initial` needs only its
// layout, and the host's evaluate() and save() replace the setup's. The leader sets pipeline.cuts.
namespace gossamer {

class PipelineHost : public StageHost {
 public:
  // Measures CutCosts::block_seconds on this machine. The result is empty if the host cannot measure.
  virtual std::vector<double> measure(std::int64_t /*examples*/) { return {}; }
  using Predict = std::function<FloatBuffer(const StageInput&)>;
  // Evaluates the model through `predict`, which returns the logits of at most kLargestMicroBatch examples.
  virtual Evaluation evaluate(const Predict& predict) = 0;
  using GatherWeights = std::function<void(const StageGroup::WeightSink&)>;
  // Saves the weights that `gather` yields, like RunSetup::save_model, and returns their SHA-256.
  virtual std::string save(const GatherWeights& gather, const std::filesystem::path& path) = 0;
  // Draws the timeline at the end of a run that has trained at least one round.
  virtual void draw(const Timeline& /*timeline*/, const RunFolder& /*folder*/) {}
};

// Runs all stages in this process, in virtual time.
RunResult simulate_pipelines(RunSetup& setup, PipelineHost& host);

// Runs one rank, over a transport that reaches all ranks. Only rank 0 returns a result.
std::optional<RunResult> train_pipelines(RunSetup& setup, PipelineHost& host, Transport& transport);
// Throws ConfigError unless there is a rank per stage, and one per shard of a server.
void check_pipeline_ranks(const Options& options, int ranks);

#ifdef GOSSAMER_HAVE_ZMQ
// Runs the leader. Returns nothing if it is asked to stop before all stages have connected. With
// model.initial or model.file and no parameter server, it makes each stage once to send its weights.
std::optional<RunResult> serve_pipelines(RunSetup& setup, PipelineHost& host);
// Runs one stage or, if `shard` is above 0, that shard. Returns false after a request to stop.
bool join_pipelines(RunSetup& setup, StageHost& host, std::int64_t shard = 0);
#endif

// Returns the stages of a simulation as comment lines of a configuration, for --dry-run.
std::string pipeline_plan_text(const Options& options, const ModelOutline& model);

// Runs the leader's side, which simulate_pipelines(), train_pipelines() and serve_pipelines() share.
RunResult lead_pipelines(RunSetup& setup, PipelineHost& host, RunFolder folder,
                         const StageRouter::Parts& parts);

}  // namespace gossamer
