#pragma once

#include <cstdint>
#include <memory>

#include "compression/compressor.h"
#include "core/options.h"
#include "server/phases/round_phase.h"

namespace gossamer {

// Creates the phase of server.evaluate = clients: before a round is recorded, the connected clients (or a
// fraction) evaluate its model on their own test examples. `classes`: how many a secure sum counts.
std::unique_ptr<RoundPhase> make_evaluation_phase(const Options& options, const ParameterLayout& layout,
                                                  std::int64_t classes = 0);
// Returns how many clients the evaluation phase asks if all are connected.
std::int64_t evaluating_clients(const Options& options);
// Throws ConfigError if the configuration does not allow evaluation by clients.
void check_evaluation(const Options& options);

// Returns a question for all clients that carries the server's model, encoded by `down`.
Question question_with_model(const Server& server, const Compressor& down, std::uint64_t seed);

}  // namespace gossamer
