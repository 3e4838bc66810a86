// A round with privacy.placement = distributed. Only parameters leave a client, and no totals.
#include <algorithm>
#include <bit>
#include <cmath>
#include <stdexcept>
#include <string>

#include "core/error.h"
#include "privacy/fixed_point/noisy_encoding.h"
#include "privacy/fixed_point/round_encoding.h"
#include "privacy/fixed_point/travelling_floats.h"
#include "privacy/noise_shares.h"
#include "privacy/privacy_plan.h"
#include "privacy/secure_sum/settings.h"

namespace gossamer {
namespace {

constexpr double kMostRaise = 1.5;  // the largest factor by which the noise makes up for rounding
// The least sigma of a noise share. From here on, kRaiseMargin covers the gap between one discrete Gaussian
// and a sum of any number of shares (the epsilon against outsiders counts more than the encoding does).
constexpr double kLeastShareSigma = 2;
constexpr double kRaiseMargin = 1e-6;

// Returns an encoding whose noise makes up for rounding, which lengthens an update: its Renyi divergences are
// at most a Gaussian's with the run's multiplier, so the ledgers need neither the bits nor the model's size.
// Returns nothing if that takes too much noise.
std::optional<NoisyEncoding> encoding_with_raised_noise(NoisySettings settings) {
  const double asked = settings.noise_multiplier;
  const double order = renyi_orders().front();  // a bound here holds for the higher orders too
  const double allowed = order / (2 * asked * asked) * (1 - kRaiseMargin);
  while (settings.noise_multiplier <= kMostRaise * asked) {
    std::optional<NoisyEncoding> encoding;
    try {
      encoding.emplace(settings);
    } catch (const ConfigError&) {
      break;
    }
    if (encoding->release().sigma < kLeastShareSigma) break;
    const double excess = distributed_divergence(encoding->release(), order) / allowed;
    if (excess <= 1) return encoding;
    settings.noise_multiplier *= std::sqrt(excess) * (1 + kRaiseMargin);
  }
  return std::nullopt;
}

NoisyEncoding noisy_encoding_of_run(const Options& options, const NoiseShares& shares, std::size_t values) {
  const PrivacyPlan plan = privacy_plan(options);
  NoisySettings settings{.values = values,
                         .bits = secure_sum::settings_of(options).value().bits,
                         .clip_norm = plan.clip_norm,
                         .noise_multiplier = plan.noise_multiplier,
                         .clients = shares.most_clients,
                         .colluding = shares.least_survivors - shares.honest,
                         .lost = shares.most_clients - shares.least_survivors};
  if (const auto encoding = encoding_with_raised_noise(settings)) return *encoding;
  while (++settings.bits <= 32) {
    if (encoding_with_raised_noise(settings))
      throw ConfigError("privacy.sum_bits = " + options.raw("privacy.sum_bits") +
                        ": too coarse for the noise of " + std::to_string(settings.clients) + " clients on " +
                        std::to_string(values) + " values; expected at least " +
                        std::to_string(settings.bits));
  }
  throw ConfigError("privacy.noise_multiplier = " + options.raw("privacy.noise_multiplier") +
                    " and privacy.clip_norm = " + options.raw("privacy.clip_norm") +
                    ": 32 bits cannot hold this noise on " + std::to_string(values) +
                    " values; expected numbers closer to 1");
}

class NoisyRound final : public RoundEncoding {
 public:
  NoisyRound(const Options& options, const ParameterLayout& layout)
      : plan_(privacy_plan(options)),
        shares_(noise_shares(options)),
        parameters_(layout, TensorRole::parameter),
        floats_(layout.size()),
        bits_(secure_sum::settings_of(options).value().bits),
        seed_(static_cast<std::uint64_t>(options.integer("run.seed"))),
        encoding_(noisy_encoding_of_run(options, shares_, parameters_.size())) {}

  secure_sum::Shape shape(const SumBounds&) const override {
    return {static_cast<std::uint32_t>(parameters_.size()), bits_, 0};
  }

  std::vector<std::byte> settings(const SumBounds&) const override {
    std::vector<std::byte> bytes;
    secure_sum::put(bytes, std::uint64_t{bits_}, seed_, std::uint64_t{shares_.most_clients},
                    std::uint64_t{shares_.least_survivors}, std::uint64_t{shares_.honest},
                    std::uint64_t{plan_.insecure_seed.has_value()},
                    std::bit_cast<std::uint64_t>(plan_.clip_norm),
                    std::bit_cast<std::uint64_t>(plan_.noise_multiplier));
    return bytes;
  }

  std::uint32_t tolerated_losses(const SumRound& sum) const override {
    return static_cast<std::uint32_t>(
        std::clamp<std::int64_t>(sum.clients - needed_survivors(sum), 0, sum.lost));
  }

  std::optional<Fault> refuse(const SumRound& sum) const override {
    if (sum.clients > shares_.most_clients)
      return malformed("a sum of " + std::to_string(sum.clients) +
                       " clients; the noise is made for at most " + std::to_string(shares_.most_clients));
    if (const std::int64_t survivors = std::int64_t{sum.clients} - sum.lost;
        survivors < needed_survivors(sum))
      return malformed("a sum that may have only " + std::to_string(survivors) +
                       " clients; the noise needs at least " + std::to_string(needed_survivors(sum)));
    return std::nullopt;
  }

  EncodedUpdate encode(std::span<const float> values, const UpdateInfo& info,
                       const SumRound& sum) const override {
    if (values.size() != floats_ || refuse(sum)) throw std::logic_error("encoding: another layout or sum");
    std::vector<float> room;
    const auto secret = make_noise_source(plan_, static_cast<std::uint64_t>(info.client),
                                          static_cast<std::uint64_t>(sum.round));
    return {encoding_.encode(parameters_.gather(values, room), rotation_of(sum), *secret), {}, bits_, true};
  }

  Result<MeanUpdate> decode(std::span<const std::uint32_t> values, std::span<const std::uint64_t> totals,
                            std::uint32_t survivors, const SumRound& sum,
                            const std::optional<NoiseKey>& key) const override {
    if (values.size() != parameters_.size() || !totals.empty() || survivors > shares_.most_clients)
      throw std::logic_error("decoding: a sum of another shape");
    std::vector<std::uint32_t> filled(values.begin(), values.end());
    if (shares_.hides_cohorts) {
      PrivacyPlan keyed = plan_;
      keyed.key = key;
      encoding_.add_noise_shares(
          filled, shares_.most_clients - survivors,
          *make_noise_source(keyed, kServerNoise, static_cast<std::uint64_t>(sum.round)));
    }
    std::vector<float> decoded = encoding_.decode(filled, rotation_of(sum));
    for (float& value : decoded) value = static_cast<float>(value / plan_.denominator);
    MeanUpdate mean{FloatBuffer(floats_, 0.0F), {}};
    parameters_.scatter(decoded, mean.values);
    mean.info.weight = mean.mean_weight = survivors;
    return mean;
  }

 private:
  // Returns the fewest survivors that this sum needs.
  std::int64_t needed_survivors(const SumRound& sum) const noexcept {
    return std::max<std::int64_t>(shares_.least_survivors, std::int64_t{shares_.honest} + sum.colluding);
  }

  RandomRotation rotation_of(const SumRound& sum) const {
    return {parameters_.size(), seed_, static_cast<std::uint64_t>(sum.round)};
  }

  PrivacyPlan plan_;
  NoiseShares shares_;
  TravellingFloats parameters_;
  std::size_t floats_;
  std::uint32_t bits_;
  std::uint64_t seed_;
  NoisyEncoding encoding_;
};

}  // namespace

std::unique_ptr<RoundEncoding> make_noisy_round(const Options& options, const ParameterLayout& layout) {
  return std::make_unique<NoisyRound>(options, layout);
}

}  // namespace gossamer
