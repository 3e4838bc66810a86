#pragma once

#include <cstddef>
#include <vector>

#include "core/layout.h"
#include "core/options.h"

namespace gossamer {

// Returns the parameters with two axes or more that are sent and are not in pruning.skip. Throws ConfigError
// if there are none, or if pruning.skip has a name that the model lacks.
std::vector<TensorSpec> prunable_weights(const Options& options, const ParameterLayout& layout);

// Returns round((1 - sparsity) * size), but at least 1.
std::size_t kept_count(std::size_t size, double sparsity) noexcept;

}  // namespace gossamer
