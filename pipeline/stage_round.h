#pragma once

#include <deque>
#include <memory>
#include <optional>
#include <vector>

#include "core/optimizers/client_optimizer.h"
#include "pipeline/cut_codec.h"
#include "pipeline/ring_mean.h"
#include "pipeline/stage_host.h"
#include "pipeline/stage_inbox.h"
#include "pipeline/virtual_stages.h"

namespace gossamer {

// The parts of a node that outlast its rounds.
struct StageContext {
  std::uint64_t seed;
  std::int64_t smallest_micro_batch;
  BlockRange blocks;
  std::unique_ptr<ModelStage> stage;
  std::unique_ptr<BatchSource> source;  // null except at the first stage
  std::unique_ptr<ClientOptimizer> optimizer;
  CutCodec activations, gradients;
  const StageTimeModel* virtual_time;  // null on the wall clock
};

// One round of work at one stage: it follows the schedule, one step per call.
class StageRound {
 public:
  enum class Progress : std::uint8_t { moved, waits, done };

  // `inbox` and `context` must outlive this object.
  StageRound(StageInbox& inbox, StageContext& context, const StageMessage& command);

  // Makes the next step. Throws RunError for invalid data of a neighbour and for numbers that are not finite.
  Progress advance();
  // Returns the round's report. Call it once advance() has returned `done`.
  StageReport report();

 private:
  struct MicroBatchInfo {
    std::int64_t examples, batch_examples;
    bool begins_batch;
  };

  bool obtain_batch_sizes();
  void plan_steps_until_flush();
  Progress run_step(const StageStep& step);
  void forward(std::int64_t number, Seconds modelled);
  void backward(std::int64_t number, Seconds modelled);
  void update_weights();
  bool advance_ring_mean(std::span<float> values, double weight);
  bool average_weights();
  StageMessage take_message(Subject subject, std::int64_t number);
  SharedFloats decode_floats(const StageMessage& message, CutCodec& codec, std::size_t floats) const;
  void send(Subject subject, std::int64_t number, Compressed content);
  const MicroBatchInfo& micro_batch_info(std::int64_t number) const {
    return pieces_[static_cast<std::size_t>(number - first_)];
  }

  StageInbox& inbox_;
  StageContext& context_;
  ModelStage& stage_;
  const Round round_;
  const std::int64_t asked_steps_;
  const Seconds origin_;
  Rng rounding_;

  std::optional<std::deque<std::int64_t>> batches_;  // sizes of the batches not yet scheduled
  double examples_ = 0;                              // the pipeline's training examples
  Seconds example_seconds_ = 0;
  // The micro-batches up to the next flush. They are numbered through the round; pieces_[0] is number first_.
  std::vector<MicroBatchInfo> pieces_;
  std::int64_t first_ = 0;
  std::deque<StageStep> steps_;
  std::uint64_t updates_ = 0;

  std::optional<RingMean> mean_;
  bool has_mixed_parameters_ = false;
  std::vector<std::int64_t> labels_;
  double loss_sum_ = 0;
  StageReport report_;
};

}  // namespace gossamer
