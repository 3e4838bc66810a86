#include "privacy/accountants/accountant.h"

#include <cmath>

#include "core/error.h"
#include "core/text/text.h"

namespace gossamer {
namespace {

constexpr std::uint64_t kMostSteps = 1'000'000'000'000;

void check_event(const PrivacyEvent& event) {
  if (!(event.noise_multiplier >= kLeastNoiseMultiplier) || !std::isfinite(event.noise_multiplier))
    throw ConfigError("noise_multiplier = " + shortest(event.noise_multiplier) + ": expected at least " +
                      shortest(kLeastNoiseMultiplier) + "; without noise there is no guarantee");
  if (!(event.sampling_rate > 0 && event.sampling_rate <= 1))
    throw ConfigError("sampling_rate = " + shortest(event.sampling_rate) +
                      ": expected a number above 0 and at most 1");
  if (event.steps > kMostSteps)
    throw ConfigError("steps = " + std::to_string(event.steps) + ": expected at most " +
                      std::to_string(kMostSteps));
}

bool same_release(const PrivacyEvent& a, const PrivacyEvent& b) {
  return a.mechanism == b.mechanism && a.noise_multiplier == b.noise_multiplier &&
         a.sampling_rate == b.sampling_rate;
}

}  // namespace

const char* name_of(NoiseKind noise) noexcept {
  switch (noise) {
    case NoiseKind::gaussian:
      return "gaussian";
    case NoiseKind::laplace:
      return "laplace";
    case NoiseKind::pure:
      return "pure";
  }
  return "";
}

void PrivacyAccountant::add(const PrivacyEvent& event) {
  check_event(event);
  if (event.steps == 0) return;
  if (!ledger_.empty() && same_release(ledger_.back(), event) &&
      ledger_.back().steps <= kMostSteps - event.steps) {
    ledger_.back().steps += event.steps;
  } else {
    ledger_.push_back(event);
  }
  spend(event);
}

}  // namespace gossamer
