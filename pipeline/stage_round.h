#pragma once

#include <deque>
#include <memory>
#include <optional>
#include <vector>

#include "client/optimizers/client_optimizer.h"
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
  std::unique_ptr<BatchSource> source;  // at the first stage
  std::unique_ptr<ClientOptimizer> optimizer;
  CutCodec activations, gradients;
  const VirtualStages* virtual_time;  // null on the wall clock
};

// One round of work at one stage: it follows the schedule, one step per call.
class StageRound {
 public:
  enum class Progress : std::uint8_t { moved, waits, done };

  // `inbox` and `context` outlive it.
  StageRound(StageInbox& inbox, StageContext& context, const StageMessage& command);

  // Throws RunError for invalid data of a neighbour and for numbers that are not finite.
  Progress advance();
  // Once it is done.
  StageReport report();

 private:
  struct Piece {
    std::int64_t examples, batch_examples;
    bool begins_batch;
  };

  bool learn_batches();
  void plan_next_flush();
  Progress follow(const StageStep& step);
  void forward(std::int64_t number, Seconds modelled);
  void backward(std::int64_t number, Seconds modelled);
  void update();
  bool take_mean(std::span<float> values, double weight);
  bool mix_weights();
  StageMessage take(Subject subject, std::int64_t number);
  SharedFloats floats_of(const StageMessage& message, CutCodec& codec, std::size_t floats) const;
  void send(Subject subject, std::int64_t number, Compressed content);
  const Piece& piece(std::int64_t number) const { return pieces_[static_cast<std::size_t>(number - first_)]; }

  StageInbox& inbox_;
  StageContext& context_;
  ModelStage& stage_;
  const Round round_;
  const std::int64_t asked_steps_;
  const Seconds origin_;
  Rng rounding_;

  std::optional<std::deque<std::int64_t>> batches_;  // the sizes of those that are not planned yet
  double examples_ = 0;                              // the pipeline's
  Seconds example_seconds_ = 0;
  // Up to the next flush. Micro-batches are numbered through the round, and pieces_ begins with first_.
  std::vector<Piece> pieces_;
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
