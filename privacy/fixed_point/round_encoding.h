// A round's updates as the integers of a secure sum, and that sum as their mean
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
  bool is_wide = false;  // its values take 64 bits instead of privacy.sum_bits

  bool is_sane() const noexcept { return most == 0 ? is_wide : most >= kLeast && most <= kMost; }
  bool operator==(const SumBound&) const = default;
};
// Each sum yields the next ones. The server keeps them in its checkpoint and sends them with the request.
// Empty before the first sum, and with distributed noise.
using SumBounds = std::vector<SumBound>;
std::vector<std::byte> bytes_of_bounds(const SumBounds& bounds);
// Not set if the bytes are invalid.
std::optional<SumBounds> bounds_in(std::span<const std::byte> bytes);

// The same on both sides of one sum.
struct SumRound {
  Round round = 0;            // keys the public rotation
  std::uint32_t clients = 0;  // of the secure sum's terms, as the next two
  std::uint32_t colluding = 0;
  std::uint32_t lost = 0;
  SumBounds bounds{};
};

struct EncodedUpdate {
  std::vector<std::uint32_t> values;
  std::vector<std::uint64_t> totals;
  std::uint32_t bits = 32;
  bool fresh_noise = false;  // for secure_sum::Contribution
};

struct MeanUpdate {
  FloatBuffer values;  // the layout's; zeros at tensors that do not travel
  // As from one client with all the data: the summed weight (examples) and samples, and the mean loss, which
  // may be NaN. In a private run the weight is the number of survivors, and the others are 0.
  UpdateInfo info;
  double mean_weight = 0;  // the sum of the weights in the mean: info.weight, or the survivors if uniform
  // The tensor whose mean is furthest from the exact one: the distance over the mean's norm, at most 1. A
  // tensor beyond the range of the sum has zeros, and an error of 1.
  struct Miss {
    double error = 0;
    std::string tensor{};
    bool is_left_out = false;
  } worst{};
  SumBounds next{};
};
// The server warns from here on. The error is an estimate, so this is far from both 0.1% and 1%.
inline constexpr double kNotedError = 0.003;

// Immutable, so one instance serves all threads.
class RoundEncoding {
 public:
  virtual ~RoundEncoding() = default;

  // Without noise the first sum is wide, since its bounds are not measured yet. Requires bounds that fit.
  virtual secure_sum::Shape shape(const SumBounds& bounds) const = 0;
  // Bounds that fit, with which a sum has its usual shape.
  virtual SumBounds usual_bounds() const { return {}; }
  // For the transport's limits.
  secure_sum::Shape largest_shape() const { return shape({}); }
  // For model_digest(): every setting and bound, but not the round and the cohort, which the terms bind.
  virtual std::vector<std::byte> settings(const SumBounds& bounds) const = 0;

  // The server's choice of SumRound::lost: at most `sum.lost`, and less if the noise needs more survivors.
  virtual std::uint32_t tolerated_losses(const SumRound& sum) const { return sum.lost; }
  // Why a client must not mask for this sum, and a server not begin it: invalid bounds, too many clients, or
  // too few honest survivors for the noise. Depends on no data.
  virtual std::optional<Fault> refuse(const SumRound& sum) const = 0;

  // Requires !refuse(sum), and the floats of the whole layout. Without noise the same arguments give the same
  // result, and a value that is not finite throws RunError. With noise each call is a release.
  virtual EncodedUpdate encode(std::span<const float> values, const UpdateInfo& info,
                               const SumRound& sum) const = 0;

  // Fails if the totals cannot be those of honest clients, or if the sum has no weight. `key` is the
  // journal's key for the server's own noise (PrivacyPlan::key).
  virtual Result<MeanUpdate> decode(std::span<const std::uint32_t> values,
                                    std::span<const std::uint64_t> totals, std::uint32_t survivors,
                                    const SumRound& sum, const std::optional<NoiseKey>& key = {}) const = 0;
};

// Requires secure aggregation. `layout` is the model's, or SummedForm::layout() with compression. Throws
// ConfigError if the bits are too few for the run's largest cohort or for its noise.
std::unique_ptr<RoundEncoding> make_round_encoding(const Options& options, const ParameterLayout& layout);
// Its two kinds.
std::unique_ptr<RoundEncoding> make_bounded_round(const Options& options, const ParameterLayout& layout);
std::unique_ptr<RoundEncoding> make_noisy_round(const Options& options, const ParameterLayout& layout);

}  // namespace gossamer
