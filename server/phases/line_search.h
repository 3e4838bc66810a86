#pragma once

#include <memory>

#include "core/options.h"
#include "server/phases/round_phase.h"

namespace gossamer {

// The server's half of lbfgs and conjugate_gradient, a settle phase. The round's updates are negative
// gradients. It makes a direction of their mean, and asks the same clients for loss and gradient at trial
// points along it (WorkTerms::kTrial); an answer without floats means that these are not finite. It ends the
// run as "converged", "converged_on_fewer_clients" or "stalled". Requires has_line_search().
std::unique_ptr<RoundPhase> make_line_search_phase(const Options& options, const ParameterLayout& layout);

}  // namespace gossamer
