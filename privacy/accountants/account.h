#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

namespace gossamer {

struct AccountAnswer {
  double epsilon = 0;
  double delta = 0;
  double noise = 0;                      // noise_multiplier, or sigma of discrete_gaussian; given or found
  std::uint64_t steps = 0;               // given, or found for target_epsilon
  std::vector<std::string> explanation;  // lines without line breaks
  std::string answer;                    // epsilon, or the noise or the steps for target_epsilon
};

// The accountant behind `gossamer account`. `settings` holds that command's flags without their dashes;
// messages show the dashes if `as_flags` is set. Throws ConfigError if a setting is unknown, missing, out of
// range or not used by the mechanism.
AccountAnswer account(const std::map<std::string, std::string>& settings, bool as_flags = false);

}  // namespace gossamer
