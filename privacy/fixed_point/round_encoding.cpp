#include <cstring>

#include "privacy/fixed_point/round_encoding.h"
#include "privacy/privacy_plan.h"

namespace gossamer {

std::vector<std::byte> bytes_of_bounds(const SumBounds& bounds) {
  std::vector<std::byte> bytes;
  for (const SumBound& bound : bounds)
    secure_sum::put(bytes, std::as_bytes(std::span(&bound.most, 1)), std::uint8_t{bound.is_wide});
  return bytes;
}

std::optional<SumBounds> parse_bounds(std::span<const std::byte> bytes) {
  if (bytes.size() % SumBound::kBytes != 0) return std::nullopt;
  SumBounds bounds(bytes.size() / SumBound::kBytes);
  for (SumBound& bound : bounds) {
    std::memcpy(&bound.most, bytes.data(), sizeof bound.most);
    bound.is_wide = bytes[sizeof bound.most] == std::byte{1};
    if (bytes[sizeof bound.most] > std::byte{1} || !bound.is_sane()) return std::nullopt;
    bytes = bytes.subspan(SumBound::kBytes);
  }
  return bounds;
}

std::unique_ptr<RoundEncoding> make_round_encoding(const Options& options, const ParameterLayout& layout) {
  const PrivacyPlan plan = privacy_plan(options);
  const bool has_noise = plan.placement == Placement::distributed && plan.noise_multiplier > 0;
  return has_noise ? make_noisy_round(options, layout) : make_bounded_round(options, layout);
}

}  // namespace gossamer
