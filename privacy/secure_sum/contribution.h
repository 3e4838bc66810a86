#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <span>

#include "privacy/secure_sum/context.h"

namespace gossamer::secure_sum {

// Returns a digest of the computation behind a vector: the task, the model as the client received it, and
// every setting that the server chooses, such as learning rate, steps, scale and bound. Omitting a setting
// would let a server turn all vectors but one into zeros.
inline Digest model_digest(std::int64_t task, ByteSpan model, ByteSpan settings) {
  return hash("model", task, model, settings);
}

// A client's part of a sum.
struct Contribution {
  Digest model;  // computed by the client itself, never taken from the server
  std::span<const std::uint32_t> values;
  std::uint32_t bits;
  std::span<const std::uint64_t> totals{};
  bool fresh_noise = false;  // the values have new noise, and the client counts a release

  // Fails if the server asks for another shape, or if totals, which have no noise, go with fresh noise.
  std::optional<Fault> check(const Shape& asked) const;
  // Appends the model's digest and the masked vector.
  void put_masked(Bytes& out, std::span<const Mask> masks) const;
};

// The text appended to a refusal if a sum's id is not later than the last one that the party answered.
inline constexpr const char* kAnsweredBefore = "; a run that begins anew needs another run.seed";

// The latest models whose sums a party has helped to unmask. A second sum over one of them, with one client
// fewer, would differ from the first by that client's vector. This stops exact repetitions only.
class SpentModels {
 public:
  void add(const Digest& model) noexcept { models_[added_++ % models_.size()] = model; }
  std::optional<Fault> check(const Digest& model, bool fresh_noise) const;

 private:
  std::array<Digest, 64> models_{};
  std::uint64_t added_ = 0;
};

}  // namespace gossamer::secure_sum
