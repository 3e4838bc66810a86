#pragma once

#include <memory>
#include <optional>
#include <utility>

#include "client/sums/site_sums.h"
#include "client/updates/journey.h"
#include "core/tensors/mask.h"
#include "privacy/sum_wire.h"

namespace gossamer {

// The secure aggregation that an assignment's answer contributes to.
struct SecureSumContext {
  secure_sum::Terms terms;
  secure_sum::Digest digest;
  SumRound round;
  SharedBytes invitation;
};

// Turns a client's results into payloads: compressed, or masked for secure aggregation. The caller adds the
// frame headers. Use one instance per thread.
class UpdateEncoder {
 public:
  virtual ~UpdateEncoder() = default;

  // Returns whether the encoder keeps residuals in Assignment::state.
  bool keeps_state() const noexcept { return keeps_state_; }
  // Returns the number of compression methods that a request may choose among.
  virtual std::size_t compression_method_count() const noexcept { return 1; }
  // Forwarded from the Journey's methods of the same names.
  virtual SiteSums* sums() const noexcept { return nullptr; }
  virtual void share_sums(std::shared_ptr<SiteSums>&& /*sums*/) {}

  // Answers a step of a secure aggregation; not set for any other question.
  virtual std::optional<CompressedUpdate> answer_secure_sum_step(const Assignment&,
                                                                 const SharedBytes& /*question*/) {
    return std::nullopt;
  }
  // Sets the secure sum or random mask of `work` before it begins. Returns the answer if the client declines.
  virtual std::optional<CompressedUpdate> prepare(Assignment& work, const SumRequest& request) = 0;
  // Compresses or masks an update. Throws RunError if it is not finite.
  virtual Result<CompressedUpdate> encode(const Assignment& work, Result<PrivateUpdate> update) = 0;
  virtual Result<CompressedUpdate> reply(const Assignment& question, Result<CompressedUpdate> answer) = 0;

 protected:
  UpdateEncoder(Options options, std::shared_ptr<const ParameterLayout> layout)
      : options_(std::move(options)), layout_(std::move(layout)) {}
  std::span<float> residuals(ClientState* state, std::size_t floats) const;

  const Options options_;
  const std::shared_ptr<const ParameterLayout> layout_;
  std::shared_ptr<const Packing> packing_;  // the pruning that the encoder is set up for; null: dense
  bool keeps_state_ = false;
};

// Zeroes the update outside the mask, before clipping: a user's loop may train there, wasting the clip norm.
inline void zero_outside_mask(const Assignment& work, std::span<float> update) noexcept {
  if (work.mask) work.mask->clear_outside(update);
}

// Returns the encoder that the settings choose. Throws ConfigError if they do not fit the layout.
std::unique_ptr<UpdateEncoder> make_update_encoder(const Options& options,
                                                   std::shared_ptr<const ParameterLayout> layout,
                                                   const ShardPlan& plan, JourneySetup setup);

}  // namespace gossamer
