#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <span>
#include <vector>

#include "comms/frame.h"
#include "models/stages/stage.h"
#include "pipeline/split/plan.h"

namespace gossamer {

// The edge server's counts for one device in one round.
struct EdgeRoundCounts {
  std::int64_t samples = 0;                    // examples of completed batches
  std::uint64_t bytes_up = 0, bytes_down = 0;  // across the cut
};

// The edge server: trains a copy of the upper layers per device and round (SplitFed's first variant). No I/O
// and no clock. Thread-safe, as long as one device's frames come one after another and before its close().
class SplitEdge {
 public:
  using MakeStage = std::function<std::unique_ptr<ModelStage>()>;

  // `options` must outlive this object. `whole` is the layout of the coordinator's model.
  SplitEdge(const Options& options, SplitPlan plan, std::shared_ptr<const ParameterLayout> whole,
            MakeStage make_upper);
  ~SplitEdge();

  const SplitPlan& plan() const noexcept { return plan_; }

  // Begins or restarts a device's round, from the whole `model`.
  void open(ClientId client, Round round, SharedFloats model);
  // Answers any frame. One that is invalid, or on which the training fails, ends the device's round.
  Frame answer(const Frame& question);
  // Ends a device's round, and writes the update of the upper layers into the whole model's `update`.
  Result<EdgeRoundCounts> close(ClientId client, Round round, std::span<float> update);
  void forget(ClientId client);
  void forget_all();

 private:
  struct Trainer;
  struct Session;

  Result<Frame> train(Session& session, const Frame& question);
  Result<Frame> forward(Session& session, const Frame& question, FrameHeader header);
  Frame backward(Session& session, FrameHeader header, std::span<const float> of_output);
  std::unique_ptr<Trainer> take_or_make_trainer();

  const Options& options_;
  const SplitPlan plan_;
  const std::shared_ptr<const ParameterLayout> whole_;
  const MakeStage make_upper_;
  std::mutex mutex_;
  std::map<ClientId, std::shared_ptr<Session>> sessions_;
  std::vector<std::unique_ptr<Trainer>> idle_;
};

}  // namespace gossamer
