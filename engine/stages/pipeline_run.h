#pragma once

#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "engine/run.h"
#include "pipeline/stage_group.h"

// The course of a run of pipelines (docs/pipelines.md). All functions block, call their host on this thread,
// and throw like run_to_end().
//
// With a parameter server the leader's RunSetup is that of any server. Otherwise `initial` needs only its
// layout, and the host's evaluate() and save() replace the setup's. The leader sets pipeline.cuts.
namespace gossamer {

class PipelineHost : public StageHost {
 public:
  // CutCosts::block_seconds on this machine; empty if it cannot tell.
  virtual std::vector<double> measure(std::int64_t /*examples*/) { return {}; }
  // `predict` returns the logits of at most kLargestMicroBatch examples.
  using Predict = std::function<FloatBuffer(const StageInput&)>;
  virtual Evaluation evaluate(const Predict& predict) = 0;
  // As RunSetup::save_model, from the weights that `gather` gives to its sink. Returns their SHA-256.
  using Gather = std::function<void(const StageGroup::WeightSink&)>;
  virtual std::string save(const Gather& gather, const std::filesystem::path& path) = 0;
  // At the end, if a round was trained.
  virtual void draw(const Timeline& /*timeline*/, const RunFolder& /*folder*/) {}
};

// All stages in this process, in virtual time.
RunResult simulate_pipelines(RunSetup& setup, PipelineHost& host);

// One rank, over a transport that reaches all. Only rank 0 has a result.
std::optional<RunResult> train_pipelines(RunSetup& setup, PipelineHost& host, Transport& transport);
// Throws ConfigError unless there is a rank per stage, and one per shard of a server.
void check_pipeline_ranks(const Options& options, int ranks);

#ifdef GOSSAMER_HAVE_ZMQ
// The leader. Not set after a request to stop before all stages have come. With model.initial or
// model.file and no parameter server, it makes each stage once to send its weights.
std::optional<RunResult> serve_pipelines(RunSetup& setup, PipelineHost& host);
// One stage, or with `shard` above 0 that shard. Returns false after a request to stop.
bool join_pipelines(RunSetup& setup, StageHost& host, std::int64_t shard = 0);
#endif

// For --dry-run: the stages of a simulation, as comments of a configuration.
std::string plan_of_pipelines(const Options& options, const ModelOutline& model);

// The part that the three ways share.
RunResult lead_pipelines(RunSetup& setup, PipelineHost& host, RunFolder folder,
                         const StageRouter::Parts& parts);

}  // namespace gossamer
