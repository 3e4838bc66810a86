#include "privacy/fixed_point/bounded_encoding.h"

#include <algorithm>
#include <cmath>
#include <string>

#include "core/error.h"
#include "core/text.h"
#include "privacy/fixed_point/residues.h"

namespace gossamer {

BoundedEncoding::BoundedEncoding(const BoundedSettings& settings) : settings_(settings) {
  check_residue_bits(settings.bits);
  const std::uint64_t most_sum = (std::uint64_t{1} << (settings.bits - 1)) - 1;
  const std::string width = std::to_string(settings.bits) + " bits";
  if (settings.clients == 0 || settings.clients > most_sum)
    throw ConfigError("clients = " + std::to_string(settings.clients) + ": expected 1 to " +
                      std::to_string(most_sum) + " with " + width);
  if (!(settings.bound >= 1e-30 && settings.bound <= 1e30))
    throw ConfigError("bound = " + shortest(settings.bound) + ": expected 1e-30 to 1e30");
  if (settings.most_weight == 0) throw ConfigError("most_weight = 0: expected at least 1");

  const std::uint64_t most_units = most_sum / settings.clients;
  most_units_ = static_cast<double>(most_units);
  const double most_scale = most_units_ / (static_cast<double>(settings.most_weight) * settings.bound);
  scale_ = settings.scale.value_or(most_scale);
  if (!(scale_ > 0 && scale_ <= most_scale))
    throw ConfigError("scale = " + shortest(scale_) + ": expected a number above 0 and at most " +
                      shortest(most_scale) + ", or the sum of " + std::to_string(settings.clients) +
                      " clients could overflow " + width);
  if (settings.nearest && scale_ * settings.bound < 128)
    throw ConfigError("scale = " + shortest(scale_) + ": expected at least " +
                      shortest(128 / settings.bound) +
                      ", or random rounding; a light client's values would be rounded to zero");
}

BoundedUpdate BoundedEncoding::encode(std::span<const float> values, std::uint64_t weight,
                                      NoiseSource& rounding, const RandomRotation* rotation) const {
  if (!std::ranges::all_of(values, [](float value) { return std::isfinite(value); }))
    throw RunError("secure sum: the update has a value that is not finite");
  std::vector<double> rotated(values.begin(), values.end());
  if (rotation != nullptr) rotation->apply(rotated);
  ExactCoins coins(rounding);

  BoundedUpdate update{std::vector<std::uint32_t>(values.size()), std::min(weight, settings_.most_weight)};
  const double factor = scale_ * static_cast<double>(update.weight);
  // The product may lie one unit in the last place above the limit, and would then be rounded up.
  const double limit = std::min(factor * settings_.bound, most_units_);
  for (std::size_t i = 0; i < rotated.size(); ++i) {
    update.clamped += std::abs(rotated[i]) > settings_.bound ? 1 : 0;
    const double units = std::clamp(factor * rotated[i], -limit, limit);
    update.residues[i] =
        residue_of(settings_.nearest ? std::llround(units) : round_at_random(units, coins), settings_.bits);
  }
  return update;
}

std::optional<std::vector<float>> BoundedEncoding::decode(std::span<const std::uint32_t> sum,
                                                          std::uint64_t total_weight,
                                                          const RandomRotation* rotation) const {
  if (total_weight == 0) return {};
  return decode_residues(sum, settings_.bits, rotation, scale_ * static_cast<double>(total_weight));
}

}  // namespace gossamer
