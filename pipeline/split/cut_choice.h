#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "pipeline/split/plan.h"

namespace gossamer {

// A cut and the cost of a first round with and without it: seconds or devices' joules, by split.objective.
struct CutChoice {
  std::string cut;  // a value of split.cut
  double cost = 0, cost_without_cut = 0;
};

// Returns the cheapest cut that leaves weights on both sides. Costs are modelled and not measured, so all
// processes agree. `examples` has the first clients' sizes. Throws ConfigError if no cut fits.
CutChoice choose_split_cut(Options options, const ModelOutline& model, const ExampleShape& shape,
                           std::span<const std::int64_t> examples);

}  // namespace gossamer
