#pragma once

#include <optional>
#include <string>
#include <vector>

namespace gossamer {

// The launcher of a run: a simulation, mpirun, or processes connected by ZeroMQ.
enum class RunsIn { anywhere, simulation, mpi, zmq };

// Returns one line on why this topology, sync mode and algorithm cannot be combined in `place`, and what to
// use instead. Returns nothing if they can. No other function has these rules.
std::optional<std::string> refusal_of_combination(const std::string& topology, const std::string& mode,
                                                  const std::string& algorithm,
                                                  RunsIn place = RunsIn::anywhere);

// Joins names as "a, b or c".
std::string join_as_prose(const std::vector<std::string>& names, const std::string& last = "or");

// Returns the text of docs/combinations.md, made from the table of features and the methods' traits.
std::string combinations_page();

}  // namespace gossamer
