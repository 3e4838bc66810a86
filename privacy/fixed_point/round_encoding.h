// Encodes a round's updates as the integers of a secure sum, and decodes that sum as their mean
// (docs/internals/distributed_noise.md).
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "core/layout.h"
#include "core/options.h"
#include "core/result.h"
#include "core/update.h"
#include "privacy/noise/noise_source.h"
#include "privacy/secure_sum/masks.h"

namespace gossamer {

// The range of one tensor in a sum: the clients' largest weighted magnitudes may add up to `most`.
struct SumBound {
  static constexpr double kLeast = 1e-30, kMost = 1e60;
  static constexpr std::size_t kBytes = sizeof(double) + 1;

  double most = 0;       // zero: not measured yet
  bool is_wide = false;  // the tensor's values take 64 bits instead of privacy.sum_bits

  bool is_sane() const noexcept { return most == 0 ? is_wide : most >= kLeast && most <= kMost; }
  bool operator==(const SumBound&) const = default;
};
// A sum's bounds, derived from the previous sum. The server keeps them in its checkpoint and sends them with
// the request. Empty before the first sum, and with distributed noise.
using SumBounds = std::vector<SumBound>;
std::vector<std::byte> bytes_of_bounds(const SumBounds& bounds);
// Parses the output of bytes_of_bounds(). Returns nothing if the bytes are invalid.
std::optional<SumBounds> parse_bounds(std::span<const std::byte> bytes);

// The parameters of one secure sum, equal at the server and the clients.
struct SumRound {
  Round round = 0;            // seeds the public rotation
  std::uint32_t clients = 0;  // this and the next two are as in secure_sum::Terms
  std::uint32_t colluding = 0;
  std::uint32_t lost = 0;
  SumBounds bounds{};
};

struct EncodedUpdate {
  std::vector<std::uint32_t> values;
  std::vector<std::uint64_t> totals;
  std::uint32_t bits = 32;
  bool fresh_noise = false;  // the values have new noise (secure_sum::Contribution)
};

struct MeanUpdate {
  FloatBuffer values;  // the whole layout; zeros in tensors that are not sent
  // The totals, as from one client with all the data: the summed weight (examples) and samples, and the mean
  // loss, which may be NaN. In a private run the weight is the number of survivors, and the others are 0.
  UpdateInfo info;
  double mean_weight = 0;  // the sum of the weights in the mean: info.weight, or the survivors if uniform
  // The tensor whose mean is furthest from the exact one. `error` is the distance over the mean's norm, at
  // most 1. A tensor beyond the range of the sum has zeros, and an error of 1.
  struct WorstTensorError {
    double error = 0;
    std::string tensor{};
    bool is_left_out = false;
  } worst{};
  SumBounds next{};
};
// The estimated relative error of a secure mean from which the server warns. It is far from both 0.1% and 1%,
// so that the estimate's own error does not matter at either.
inline constexpr double kNotedError = 0.003;

// Encodes updates for a secure sum, and decodes their mean. Immutable, so one instance serves all threads.
class RoundEncoding {
 public:
  virtual ~RoundEncoding() = default;

  // Returns the summed vector's shape for valid bounds. Without noise the first, unmeasured sum is 64-bit.
  virtual secure_sum::Shape shape(const SumBounds& bounds) const = 0;
  // Returns valid bounds with which a sum has its usual shape.
  virtual SumBounds usual_bounds() const { return {}; }
  // Returns the largest shape of any sum, for the transport's limits.
  secure_sum::Shape largest_shape() const { return shape({}); }
  // Serialises every setting and bound for model_digest(). The terms already bind the round and the cohort.
  virtual std::vector<std::byte> settings(const SumBounds& bounds) const = 0;

  // Returns the server's choice of SumRound::lost: `sum.lost`, or less if the noise needs more survivors.
  virtual std::uint32_t tolerated_losses(const SumRound& sum) const { return sum.lost; }
  // Returns why a client must not mask for this sum, and a server not begin it: invalid bounds, too many
  // clients, or too few honest survivors for the noise. Depends on no data.
  virtual std::optional<Fault> refuse(const SumRound& sum) const = 0;

  // Encodes an update with the whole layout's floats. Requires !refuse(sum). Without noise it is
  // deterministic, and a non-finite value throws RunError. With noise each call is a release.
  virtual EncodedUpdate encode(std::span<const float> values, const UpdateInfo& info,
                               const SumRound& sum) const = 0;

  // Decodes a sum as the mean update. Fails if the totals cannot come from honest clients, or if the sum has
  // no weight. `key` is the journal's key for the server's own noise (PrivacyPlan::key).
  virtual Result<MeanUpdate> decode(std::span<const std::uint32_t> values,
                                    std::span<const std::uint64_t> totals, std::uint32_t survivors,
                                    const SumRound& sum, const std::optional<NoiseKey>& key = {}) const = 0;
};

// Creates the encoding for a run with secure aggregation. `layout` is the model's, or SummedForm::layout()
// with compression. Throws ConfigError if the bits are too few for the largest cohort or for the noise.
std::unique_ptr<RoundEncoding> make_round_encoding(const Options& options, const ParameterLayout& layout);
// Create the two kinds of RoundEncoding: without and with distributed noise.
std::unique_ptr<RoundEncoding> make_bounded_round(const Options& options, const ParameterLayout& layout);
std::unique_ptr<RoundEncoding> make_noisy_round(const Options& options, const ParameterLayout& layout);

}  // namespace gossamer
