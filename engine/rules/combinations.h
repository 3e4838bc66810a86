#pragma once

#include <optional>
#include <string>
#include <vector>

namespace gossamer {

// Where a run happens.
enum class RunsIn { anywhere, simulation, mpi, zmq };

// Why this topology, sync mode and algorithm do not go together in that place, and what to use instead, in
// one line; none where they do. The only place that knows.
std::optional<std::string> refusal_of_combination(const std::string& topology, const std::string& mode,
                                                  const std::string& algorithm,
                                                  RunsIn place = RunsIn::anywhere);

// "a, b or c".
std::string enumerated(const std::vector<std::string>& names, const std::string& last = "or");

// docs/combinations.md: the table of features, and what the methods state.
std::string combinations_page();

}  // namespace gossamer
