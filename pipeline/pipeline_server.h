#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "pipeline/stage_group.h"
#include "server/coordinator.h"
#include "server/run_keeper.h"

// Dean et al.: "Large scale distributed deep networks", NeurIPS 2012: each worker of a parameter server is a
// model on several machines.
namespace gossamer {

// The options of the coordinator, which gets whole updates as floats: the stages compress their own parts.
Options with_plain_updates(Options options);

// Drives a coordinator whose clients are pipelines.
class PipelineServer {
 public:
  // All references outlive it. The group is set up, and the coordinator has with_plain_updates(options).
  PipelineServer(const Options& options, StageGroup& group, Coordinator& coordinator, RunKeeper& keeper);

  // Returns the reason for the end. Throws RunError if the run has failed.
  std::string run(const std::function<bool()>& stop_requested);

 private:
  void perform(Actions actions);
  void start(const SendModel& send);
  CompressedUpdate join(const PipelineOutcome& outcome) const;

  StageGroup& group_;
  Coordinator& coordinator_;
  RunKeeper& keeper_;
  std::size_t floats_;
  std::unique_ptr<Compressor> models_, updates_;  // for the whole model
  // By stage. A stage without weights has no compressor.
  std::vector<TensorMap> maps_;
  std::vector<std::unique_ptr<Compressor>> parts_;
  std::optional<Finish> finish_;
};

}  // namespace gossamer
