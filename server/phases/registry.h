#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "core/options.h"
#include "server/phases/round_phase.h"

namespace gossamer {

// Facts about a run's data that its options do not hold.
struct PhaseInputs {
  std::size_t features = 0;    // the features to standardize; 0: the caller does that itself
  std::vector<float> scale{};  // data.shared_scale
  std::int64_t classes = 0;    // how many classes a secure sum of evaluations counts
};

// Creates the phases of a run, for its server or the root of its tree.
RoundPhases make_round_phases(const Options& options, const ParameterLayout& layout, PhaseInputs inputs = {});
// Returns whether clients get any requests besides training.
bool has_round_phases(const Options& options);
// Returns the longest answer on any link of the run; an aggregator's holds those of all clients below it.
std::uint64_t most_answer_bytes(const Options& options, std::size_t features, std::int64_t classes);
// Returns whether the task is a Brief, which an aggregator keeps for children that join later.
constexpr bool is_brief(std::int64_t task) noexcept { return task == WorkTerms::kScale; }
// Returns whether the task comes before training. An aggregator with several rounds per parent's round relays
// such a task in the first of them, and other tasks in the last.
constexpr bool precedes_training(std::int64_t task) noexcept { return task == WorkTerms::kMeasure; }
// Returns whether the run's rounds can have phases.
bool can_ask_clients(const Options& options);
// Throws ConfigError, which begins with the setting `cause`, if the run's rounds cannot have phases.
// `otherwise`, if not empty, is a further remedy.
void check_round_phase(const Options& options, const std::string& cause, const std::string& otherwise = {});

// Creates the server's half of lbfgs and conjugate_gradient, a settle phase. The round's updates are negative
// gradients. It derives a direction from their mean, and asks the same clients for loss and gradient at trial
// points (WorkTerms::kTrial); an answer without floats means that these are not finite. It ends the run as
// "converged", "converged_on_fewer_clients" or "stalled". Requires has_line_search().
std::unique_ptr<RoundPhase> make_line_search_phase(const Options& options, const ParameterLayout& layout);

// Returns whether quantization.method needs calibrated value ranges.
bool has_calibration(const Options& options);
// Creates a phase that asks all clients for the ranges of the new model's activations on their examples
// (WorkTerms::kCalibrate), and pools them into the model's companions (core/tensors/value_range.h).
std::unique_ptr<RoundPhase> make_calibration_phase(const Options& options, const ParameterLayout& layout);

}  // namespace gossamer
