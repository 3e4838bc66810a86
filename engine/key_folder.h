#pragma once

#include <cstdint>

#include "comms/curve_keys.h"

namespace gossamer {

inline constexpr std::int64_t kMostKeyedClients = 1'000'000;

// KeyFolder::fill(), and a file that keeps new secret keys out of git. Throws RunError.
std::int64_t make_keys(const KeyFolder& folder, std::int64_t clients);

}  // namespace gossamer
