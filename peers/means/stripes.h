#pragma once

#include <cstddef>
#include <vector>

#include "comms/topologies/routes.h"
#include "core/layout.h"
#include "core/options.h"

// The exchange of 1-bit SGD (Seide, Fu, Droppo, Li, Yu, 2014): a value is compressed twice, by each peer and
// by the owner of its stripe, whatever the number of peers.
namespace gossamer {

// Cuts a layout into consecutive stripes of about equal length, at most one per rank. A small layout has
// fewer, since the scales of a short or narrow stripe would outweigh its values.
std::vector<ParameterLayout> cut_into_stripes(const Options& options, const ParameterLayout& layout,
                                              int world_size);

// Returns the routes to and from the stripes' owners. Owners vary by layout, to spread small buckets' load.
Routes routes_of_stripes(const ParameterLayout& layout, std::size_t stripes, Rank self, int world_size);

}  // namespace gossamer
