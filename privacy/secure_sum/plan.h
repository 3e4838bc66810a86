#pragma once

#include <cstdint>

#include "core/result.h"

namespace gossamer::secure_sum {

inline constexpr std::uint32_t kMostClients = 1U << 14;
// The smallest cohort that uses a ring. A smaller ring saves little, and its threshold may be as low as 2.
inline constexpr std::uint32_t kLeastRingClients = 50;

enum class Threat : std::uint8_t {
  curious,  // the server follows the protocol
  lying,    // the server may send anything; the clients need a roster
};

struct Plan {
  std::uint32_t neighbours = 0;       // per client; clients - 1 in the full graph
  std::uint32_t threshold = 0;        // the shares needed to recover a secret
  std::uint32_t least_survivors = 0;  // the fewest vectors in a sum, including colluders'
};

// Returns share * clients, rounded down. Throws ConfigError unless the share is from 0 to 1.
std::uint32_t clients_in_fraction(double share, std::size_t clients);

// Returns the full graph, with threshold clients - lost. Fails if a sum might have under two honest clients.
Result<Plan> full_graph_plan(std::uint32_t clients, std::uint32_t colluding, std::uint32_t lost);

// Against a curious server, returns the sparsest ring of Bell et al., "Secure single-server aggregation with
// (poly)logarithmic overhead" (2020), whose privacy fails with probability at most 2^-40 and whose sum with
// at most 2^-20. Returns the full graph if there is no such ring, below kLeastRingClients, and against a
// lying server, which could choose the ring.
Result<Plan> choose_plan(std::uint32_t clients, std::uint32_t colluding, std::uint32_t lost, Threat threat);

}  // namespace gossamer::secure_sum
