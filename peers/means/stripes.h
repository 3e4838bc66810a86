#pragma once

#include <cstddef>
#include <vector>

#include "comms/topologies/routes.h"
#include "core/layout.h"
#include "core/options.h"

// The exchange of 1-bit SGD (Seide, Fu, Droppo, Li, Yu, 2014): a value is compressed twice, by each peer and
// by the owner of its stripe, whatever the number of peers.
namespace gossamer {

// Consecutive parts of about equal length, at most one per rank. A small layout has fewer, since the scales
// of a short or narrow stripe would outweigh its values.
std::vector<ParameterLayout> cut_into_stripes(const Options& options, const ParameterLayout& layout,
                                              int world_size);

// The owners depend on the layout, so that small buckets do not all burden the same ranks.
Routes routes_of_stripes(const ParameterLayout& layout, std::size_t stripes, Rank self, int world_size);

}  // namespace gossamer
