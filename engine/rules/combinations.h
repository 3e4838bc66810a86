#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/trainers/algorithm_traits.h"
#include "core/registry.h"

namespace gossamer {

// Where a run happens.
enum class RunsIn { anywhere, simulation, mpi, zmq };

// Why this topology, sync mode and algorithm do not go together in that place, and what to use instead, in
// one line; none where they do. The only place that knows.
std::optional<std::string> refusal_of_combination(const std::string& topology, const std::string& mode,
                                                  const std::string& algorithm,
                                                  RunsIn place = RunsIn::anywhere);
// The same of an algorithm with these traits.
std::optional<std::string> refusal_of_combination(const std::string& topology, const std::string& mode,
                                                  const std::string& algorithm, const AlgorithmTraits& traits,
                                                  RunsIn place = RunsIn::anywhere);

// "a, b or c".
std::string enumerated(const std::vector<std::string>& names, const std::string& last = "or");

// docs/combinations.md: what the methods state, for all of these registries.
std::string combinations_page(const std::vector<MethodGroup>& groups);

}  // namespace gossamer
