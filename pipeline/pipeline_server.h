#pragma once

#include <functional>
#include <optional>
#include <string>

#include "pipeline/served_range.h"
#include "pipeline/stage_group.h"
#include "server/coordinator.h"
#include "server/keeper/run_keeper.h"

// Dean et al.: "Large scale distributed deep networks", NeurIPS 2012: each worker of a parameter server is a
// model on several machines.
namespace gossamer {

// Drives a coordinator whose clients are pipelines.
class PipelineServer {
 public:
  // The references must outlive this. `group` is set up, and `coordinator` uses
  // without_update_compression(options).
  PipelineServer(const Options& options, StageGroup& group, Coordinator& coordinator, RunKeeper& keeper);

  // Trains to the end, and returns the reason for it. Throws RunError if the run has failed.
  std::string run(const std::function<bool()>& stop_requested);

 private:
  void perform(Actions actions);
  void start_pipeline_round(const SendModel& send);

  StageGroup& group_;
  Coordinator& coordinator_;
  RunKeeper& keeper_;
  ServedRange range_;
  std::uint64_t further_bytes_ = 0;  // bytes of weights that the other shards send to one pipeline
  std::optional<Finish> finish_;
};

}  // namespace gossamer
