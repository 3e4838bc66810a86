#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <vector>

#include "pipeline/split/device.h"

// Prediction across a cut, with an early exit (Teerapittayanon, McDanel, Kung: BranchyNet, 2016; DDNN, 2017).
namespace gossamer {

// Returns the entropy of the softmax in nats; infinite unless the logits are finite.
double entropy_of(std::span<const float> logits);

// One labelled example's results at the early exit and at the model's own output.
struct ExitTrial {
  double entropy = 0;
  bool exit_is_right = false, model_is_right = false;
};

// Returns the entropy threshold at which most examples exit while accuracy is at most `most_loss` (0 to 1)
// below the model's own. It lies halfway between two entropies, and is 0 if no example exits.
double choose_exit_threshold(std::vector<ExitTrial> trials, double most_loss);

// The edge server's side of a prediction. It keeps nothing between frames. Not thread-safe.
class EdgePredictor {
 public:
  // `identity` identifies the model, its cuts and the compression; a device with another one is refused.
  EdgePredictor(const Options& options, SplitPlan plan, std::unique_ptr<ModelStage> upper,
                std::uint64_t identity);

  Frame answer(const Frame& question);

 private:
  SplitPlan plan_;
  std::unique_ptr<ModelStage> upper_;
  CutFrameCodec wire_;
  std::uint64_t identity_;
};

// The device's side of a prediction, for at most SplitPlan::kMostExamples at a time. Throws RunError if the
// edge server fails or refuses. Not thread-safe.
class DevicePredictor {
 public:
  using QueryEdge = std::function<Frame(const Frame&)>;
  struct ExitAndByteCounts {
    std::int64_t examples = 0, exits = 0;  // counted by predict()
    std::uint64_t bytes_up = 0, bytes_down = 0;
  };

  DevicePredictor(const Options& options, SplitPlan plan, DeviceStages stages, std::uint64_t identity,
                  QueryEdge ask);

  // Returns the early exit's logits if their entropy is below `threshold`, and otherwise the whole model's.
  FloatBuffer predict(const StageInput& input, double threshold);
  const ExitAndByteCounts& counts() const noexcept { return counts_; }

  // The steps of predict(). Each span is valid until the next call of the same function.
  std::span<const float> cut_activations(const StageInput& input) { return stages_.lower->evaluate(input); }
  std::span<const float> exit_logits(const StageInput& cut) { return stages_.exit->evaluate(cut); }
  FloatBuffer model_logits(const StageInput& cut);

 private:
  SplitPlan plan_;
  DeviceStages stages_;
  CutFrameCodec wire_;
  QueryEdge ask_;
  bool mixes_rows_;  // compression would couple the examples of a frame, so each is sent alone
  FrameHeader header_;
  ExitAndByteCounts counts_;
};

}  // namespace gossamer
