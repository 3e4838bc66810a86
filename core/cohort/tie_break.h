#pragma once

#include <cstdint>

#include "core/rng.h"

namespace gossamer {

// Returns a random key to break ties among equally fast clients. By id, the same ones would always be late.
inline std::uint32_t tie_break(std::uint64_t seed, ClientId client, Round round) {
  return Rng(seed, Purpose::ties, static_cast<std::uint64_t>(client), static_cast<std::uint64_t>(round))();
}

}  // namespace gossamer
