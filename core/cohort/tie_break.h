#pragma once

#include <cstdint>

#include "core/rng.h"

namespace gossamer {

// A client's place among equally fast ones in a round. By id, the same clients would always be late.
inline std::uint32_t tie_break(std::uint64_t seed, ClientId client, Round round) {
  return Rng(seed, Purpose::ties, static_cast<std::uint64_t>(client), static_cast<std::uint64_t>(round))();
}

}  // namespace gossamer
