#include "privacy/fixed_point/round_encodings.h"
#include "privacy/privacy_plan.h"

namespace gossamer {

bool SumBounds::is_sane() const noexcept {
  return std::ranges::all_of(of,
                             [](double bound) { return bound == 0 || (bound >= kLeast && bound <= kMost); });
}

std::unique_ptr<RoundEncoding> make_round_encoding(const Options& options, const ParameterLayout& layout) {
  const PrivacyPlan plan = privacy_plan(options);
  const bool has_noise = plan.placement == Placement::distributed && plan.noise_multiplier > 0;
  return has_noise ? make_noisy_round(options, layout) : make_bounded_round(options, layout);
}

}  // namespace gossamer
