#pragma once

#include <cstdint>
#include <memory>

#include "compression/compressor.h"
#include "core/metrics/metric_reductions.h"
#include "core/options.h"
#include "server/phases/round_phase.h"

namespace gossamer {

// server.evaluate = clients: before a round is recorded, the clients that are here (or a fraction) evaluate
// its model, each on its own test examples. `classes`: those that a secure sum counts.
std::unique_ptr<RoundPhase> make_evaluation_phase(const Options& options, const ParameterLayout& layout,
                                                  std::int64_t classes = 0);
// The number of clients that it asks, if all are here.
std::int64_t evaluating_clients(const Options& options);
// Throws ConfigError if the configuration has no such evaluation.
void check_evaluation(const Options& options);

// Writes the evaluations of so many clients into `metrics`. Adds a Refuse per invalid answer to `actions`.
void record_evaluations(const Answers& answers, std::int64_t clients, RoundMetrics& metrics, Actions& actions,
                        const MetricReductions& reductions = {});

// For everybody: the server's model, as `down` encodes it.
Question question_with_model(const Server& server, const Compressor& down, std::uint64_t seed);

}  // namespace gossamer
