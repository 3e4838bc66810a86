#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "client/updates/journey.h"
#include "pipeline/split/learner.h"
#include "pipeline/split/wire.h"
#include "pipeline/stage_host.h"
#include "privacy/privacy_plan.h"

namespace gossamer {

// Sends a frame to the edge server and waits for the answer. Returns nothing if the work is cancelled.
using AskEdge = std::function<std::optional<Frame>(const Frame&)>;

// The layers on a device. `head` and `exit` are null unless the SplitPlan has them.
struct DeviceStages {
  std::unique_ptr<ModelStage> lower, head, exit;
};

// Returns noisy activations as in Mao et al.: each example's are clipped to privacy.clip_norm and noised, for
// a sensitivity of twice that norm. `lower` sees one example at a time, so that none can influence another's.
// Values that fail or are not finite become zeros before the noise.
FloatBuffer private_activations(ModelStage& lower, const StageInput& input, std::size_t floats,
                                const PrivacyPlan& privacy, NoiseSource& noise);

// A device's half of split learning, for any number of clients one after another. Not thread-safe.
class SplitDevice {
 public:
  using MakeSource = std::function<std::unique_ptr<BatchSource>(ClientId)>;

  SplitDevice(const Options& options, SplitPlan plan, DeviceStages stages, MakeSource make_source);

  // Returns the Journey that decodes models before train() and encodes updates after it, for device tensors.
  Journey& journey() noexcept { return journey_; }
  // Trains one round with the edge server. Returns nothing if it is cancelled. Exceptions of `ask` propagate.
  std::optional<Result<Update>> train(const Assignment& work, const AskEdge& ask);
  // Decodes the model, trains and encodes the update, for a device in the edge server's own process.
  Result<Parcel> take_part(const Parcel& model, const AskEdge& ask);

 private:
  struct EdgeRound;

  Update train_batches(const Assignment& work, EdgeRound& edge);
  float train_part(const LabelledInput& part, const MicroBatch& place, std::int64_t batch, EdgeRound& edge);
  DecodedCutFrame exchange(EdgeRound& edge, FrameHeader header, std::span<const float> values,
                           std::span<const std::int64_t> labels, FrameType expected, std::size_t floats);
  // Returns the parts of the device's model that are trained.
  std::vector<SplitLearner*> learners();

  const SplitPlan plan_;
  const PrivacyPlan privacy_;
  const MakeSource make_source_;
  SplitLearner lower_;
  std::optional<SplitLearner> head_, exit_;
  CutFrameCodec wire_;
  Journey journey_;
};

}  // namespace gossamer
