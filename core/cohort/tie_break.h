#pragma once

#include <cstdint>

#include "core/rng.h"

namespace gossamer {

// Returns a random rank among equally fast clients of a round. By id, the same clients would always be late.
inline std::uint32_t tie_break(std::uint64_t seed, ClientId client, Round round) {
  return Rng(seed, Purpose::ties, static_cast<std::uint64_t>(client), static_cast<std::uint64_t>(round))();
}

}  // namespace gossamer
