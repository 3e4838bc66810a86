#pragma once

#include <memory>

#include "server/phases/round_phase.h"
#include "server/sums/sum_series.h"

namespace gossamer {

// The phase with a secure sum around each of its polls, which have one question each. It hears close_sum() in
// place of close(). `series` outlives it.
std::unique_ptr<RoundPhase> make_summed_phase(std::unique_ptr<RoundPhase> phase, SumSeries& series);

}  // namespace gossamer
