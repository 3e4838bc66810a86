#include "privacy/fixed_point/noisy_encoding.h"

#include <algorithm>
#include <cmath>
#include <stdexcept>
#include <string>

#include "core/error.h"
#include "core/text/text.h"
#include "privacy/clip.h"
#include "privacy/fixed_point/residues.h"

namespace gossamer {
namespace {

static_assert(DiscreteGaussian::kLeast == kLeastSigma);

// With at least this many bits, a sum's range covers eight standard deviations instead of four.
constexpr unsigned kAmpleBits = 24;
constexpr double kMostScaledNorm = 0x1p31;  // squared norms then fit 64 bits

std::uint64_t honest_survivors(const NoisySettings& settings) {
  return settings.clients - settings.lost - settings.colluding;
}

// Returns the deviation of one client's noise before scaling.
double noise_share_deviation(const NoisySettings& settings) {
  return settings.noise_multiplier * settings.clip_norm /
         std::sqrt(static_cast<double>(honest_survivors(settings)));
}

void check_noisy_settings(const NoisySettings& settings) {
  check_residue_bits(settings.bits);
  if (settings.values == 0) throw ConfigError("values = 0: expected at least 1");
  if (!(settings.clip_norm >= 1e-25 && settings.clip_norm <= 1e25))
    throw ConfigError("clip_norm = " + shortest(settings.clip_norm) + ": expected 1e-25 to 1e25");
  if (!(settings.noise_multiplier >= kLeastNoiseMultiplier && settings.noise_multiplier <= 1e6))
    throw ConfigError("noise_multiplier = " + shortest(settings.noise_multiplier) + ": expected " +
                      shortest(kLeastNoiseMultiplier) + " to 1e6");
  if (settings.clients == 0 || settings.clients > kMostHonestClients)
    throw ConfigError("clients = " + std::to_string(settings.clients) + ": expected 1 to " +
                      std::to_string(kMostHonestClients));
  if (settings.lost >= settings.clients || settings.colluding >= settings.clients - settings.lost)
    throw ConfigError("colluding = " + std::to_string(settings.colluding) +
                      " and lost = " + std::to_string(settings.lost) + ": expected fewer than the " +
                      std::to_string(settings.clients) + " clients together");
}

// Returns the scale that fits a sum of variance up to scale^2 (signal + noise) + clients / 4 (rounding).
double scale_that_fits_sum(const NoisySettings& settings) {
  check_noisy_settings(settings);
  const auto clients = static_cast<double>(settings.clients);
  const double deviation = noise_share_deviation(settings), most_norm = clients * settings.clip_norm;
  const double signal =
      most_norm * most_norm / static_cast<double>(RandomRotation::window_size(settings.values));
  const double fitted =
      std::ldexp(1.0, static_cast<int>(settings.bits) - 1) / (settings.bits < kAmpleBits ? 4 : 8);
  const double room = std::max(0.0, fitted * fitted - clients / 4);
  const double scale = std::min(std::sqrt(room / (signal + clients * deviation * deviation)),
                                kMostScaledNorm / settings.clip_norm);
  if (scale * deviation < kLeastSigma)
    throw ConfigError("bits = " + std::to_string(settings.bits) + ": each of " +
                      std::to_string(settings.clients) + " clients would add noise of sigma " +
                      shortest(scale * deviation) + ", below " + shortest(kLeastSigma) +
                      "; expected more bits, more noise or fewer clients");
  return scale;
}

}  // namespace

NoisyEncoding::NoisyEncoding(const NoisySettings& settings)
    : settings_(settings),
      scale_(scale_that_fits_sum(settings)),
      release_{scale_ * settings.clip_norm, settings.values, scale_ * noise_share_deviation(settings),
               honest_survivors(settings)},
      // scale_that_fits_sum() keeps sigma within the sampler's limit, except for the rounding of doubles.
      noise_(std::min(release_.sigma, DiscreteGaussian::kMost)) {}

std::vector<std::int64_t> NoisyEncoding::quantize(std::span<const float> update,
                                                  const RandomRotation& rotation, ExactCoins& coins) const {
  if (update.size() != settings_.values)
    throw std::logic_error("noisy encoding: " + std::to_string(update.size()) + " values; expected " +
                           std::to_string(settings_.values));
  std::vector<float> clipped(update.begin(), update.end());
  clip_to(NoiseKind::gaussian, settings_.clip_norm, clipped);
  std::vector<double> scaled(clipped.size());
  std::ranges::transform(clipped, scaled.begin(), [this](float value) { return scale_ * value; });
  rotation.apply(scaled);

  const double most_norm = norm_bound_after_rounding(release_.clip_norm, release_.dimension);
  const auto most_squares = static_cast<std::uint64_t>(most_norm * most_norm);
  std::vector<std::int64_t> rounded(scaled.size());
  for (;;) {  // an attempt succeeds with probability 1 - exp(-1/2) at least
    std::uint64_t squares = 0;
    for (std::size_t i = 0; i < scaled.size(); ++i) {
      rounded[i] = round_at_random(scaled[i], coins);
      squares += static_cast<std::uint64_t>(rounded[i] * rounded[i]);
    }
    if (squares <= most_squares) return rounded;
  }
}

std::vector<std::uint32_t> NoisyEncoding::encode(std::span<const float> update,
                                                 const RandomRotation& rotation, NoiseSource& secret) const {
  ExactCoins coins(secret);
  // The noise comes first, so that with privacy.insecure_seed it does not depend on the update.
  std::vector<std::uint32_t> residues(settings_.values);
  for (std::uint32_t& residue : residues) residue = residue_of(noise_.draw(coins), settings_.bits);
  const std::vector<std::int64_t> rounded = quantize(update, rotation, coins);
  for (std::size_t i = 0; i < rounded.size(); ++i)
    residues[i] = residue_of(rounded[i] + residues[i], settings_.bits);
  return residues;
}

void NoisyEncoding::add_noise_shares(std::span<std::uint32_t> sum, std::uint64_t shares,
                                     NoiseSource& secret) const {
  ExactCoins coins(secret);
  for (std::uint32_t& residue : sum) {
    std::int64_t value = residue;
    for (std::uint64_t share = 0; share < shares; ++share) value += noise_.draw(coins);
    residue = residue_of(value, settings_.bits);
  }
}

std::vector<float> NoisyEncoding::decode(std::span<const std::uint32_t> sum,
                                         const RandomRotation& rotation) const {
  return decode_residues(sum, settings_.bits, &rotation, scale_);
}

}  // namespace gossamer
