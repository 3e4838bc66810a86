#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <vector>

#include "client/trainers/compressed/gradient_means.h"
#include "peers/means/compressed_mean.h"

namespace gossamer {

// Consecutive parameters whose gradients take one compressed mean. A last buffer has a float per tensor,
// which is above 0 if it has a gradient.
struct GradientBucket {
  std::size_t offset;  // among the parameters
  ParameterLayout layout;
  MeanForm form;
};

// The options of the compressors: they have no momentum of their own while client.momentum is corrected.
Options gradient_compressor_options(Options options);

// In the order of their offsets. A bucket has about `floats_per_rank` for each rank, so that stripes and
// chunks keep their length among many. Tensors that travel as factors are in none, nor are those that would
// travel as plain values anyway.
std::vector<GradientBucket> gradient_buckets(const Options& options, const ParameterLayout& layout,
                                             const Topology& topology, int world_size,
                                             std::size_t floats_per_rank,
                                             const std::function<bool(const TensorSpec&)>& has_factors);

std::unique_ptr<GradientMeans> make_gradient_means(const Options& options, const ParameterLayout& layout,
                                                   std::vector<GradientBucket> buckets,
                                                   const Topology& topology, Rank self, int world_size);

}  // namespace gossamer
