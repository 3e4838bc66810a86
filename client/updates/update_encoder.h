#pragma once

#include <memory>
#include <optional>
#include <utility>

#include "client/sums/site_sums.h"
#include "client/updates/journey.h"
#include "core/tensors/mask.h"
#include "privacy/sum_wire.h"

namespace gossamer {

// The secure sum that takes the answer to an assignment.
struct SummedWork {
  secure_sum::Terms terms;
  secure_sum::Digest digest;
  SumRound round;
  SharedBytes invitation;
};

// Turns a client's results into payloads: compressed, or masked for a secure sum. Its caller addresses them.
// One instance per thread.
class UpdateEncoder {
 public:
  virtual ~UpdateEncoder() = default;

  // Whether it needs Assignment::state, for residuals.
  bool keeps_state() const noexcept { return keeps_state_; }
  // The number of methods that a request may ask for.
  virtual std::size_t choices() const noexcept { return 1; }
  // As Journey's.
  virtual SiteSums* sums() const noexcept { return nullptr; }
  virtual void share_sums(std::shared_ptr<SiteSums>&& /*sums*/) {}

  // Not set unless the question is a step of a secure sum.
  virtual std::optional<CompressedUpdate> answer_step(const Assignment&, const SharedBytes& /*question*/) {
    return std::nullopt;
  }
  // Before the work: sets its secure sum or its random mask. Returns the answer if the client declines.
  virtual std::optional<CompressedUpdate> prepare(Assignment& work, const SumRequest& request) = 0;
  // Throws RunError if the update is not finite.
  virtual Result<CompressedUpdate> encode(const Assignment& work, Result<PrivateUpdate> update) = 0;
  virtual Result<CompressedUpdate> reply(const Assignment& question, Result<CompressedUpdate> answer) = 0;

 protected:
  UpdateEncoder(Options options, std::shared_ptr<const ParameterLayout> layout)
      : options_(std::move(options)), layout_(std::move(layout)) {}
  std::span<float> residuals(ClientState* state, std::size_t floats) const;

  const Options options_;
  const std::shared_ptr<const ParameterLayout> layout_;
  std::shared_ptr<const Packing> packing_;  // the one that it is set up for; null: a dense model
  bool keeps_state_ = false;
};

// Before clipping: a foreign loop may have left the mask, and that part must not use up the clip norm.
inline void clear_unsent(const Assignment& work, std::span<float> update) noexcept {
  if (work.mask) work.mask->clear_outside(update);
}

// Throws ConfigError if the settings do not fit the layout.
std::unique_ptr<UpdateEncoder> make_update_encoder(const Options& options,
                                                   std::shared_ptr<const ParameterLayout> layout,
                                                   const ShardPlan& plan, JourneySetup setup);

}  // namespace gossamer
