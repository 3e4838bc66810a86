#pragma once

#include <cstddef>
#include <memory>

#include "peers/means/compressed_mean.h"

// Means computed as float sums along the topology's routes. `form` is plain, or shared_factors: PowerSGD as
// in its paper (Vogels, Karimireddy, Jaggi, NeurIPS 2019), which sums P = M Q together with all tensors that
// are not matrices, and then Q = M^T P. Each mean leaves all ranks with the same Q. A rank that begins with
// another Q, such as a newcomer, only perturbs that step's P a little.
namespace gossamer {

bool can_sum_powersgd_factors(const Options& options);

std::unique_ptr<CompressedMean> make_summed_mean(const Options& options, const ParameterLayout& layout,
                                                 const Topology& topology, Rank self, int world_size,
                                                 MeanForm form);
Routes routes_of_summed_mean(const Topology& topology, Rank self, int world_size, MeanForm form);
// Returns the bytes that all ranks together send in one mean.
std::size_t summed_mean_bytes(const Options& options, const ParameterLayout& layout, const Topology& topology,
                              int world_size, MeanForm form);

}  // namespace gossamer
