#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "client/trainers/exchange/gradient_means.h"
#include "peers/means/compressed_mean.h"

namespace gossamer {

// Consecutive parameters whose gradients share one compressed mean. The layout ends with a buffer of one
// float per tensor, which is above 0 if the tensor has a gradient.
struct GradientBucket {
  std::size_t offset;  // the bucket's start among the model's parameters
  ParameterLayout layout;
  MeanForm form;
};

// Returns the compressors' options, without momentum of their own if client.momentum is corrected. For the
// program's sync_sgd, which `has_own_loop` excludes, compression.all_reduce = auto becomes fitted.
Options gradient_compressor_options(Options options, bool has_own_loop = false);

// Returns the buckets, sorted by offset. Each has about `floats_per_rank` per rank, so that stripes and
// chunks do not shrink as the group grows. Omits tensors that are sent as factors, and those that would be
// sent uncompressed anyway.
std::vector<GradientBucket> gradient_buckets(const Options& options, const ParameterLayout& layout,
                                             const Topology& topology, int world_size,
                                             std::size_t floats_per_rank,
                                             const std::function<bool(const TensorSpec&)>& has_factors);

// `factored`, as in gathered_residuals(), is set if the run has compression.all_reduce = auto.
std::unique_ptr<GradientMeans> make_gradient_means(const Options& options, const ParameterLayout& layout,
                                                   std::vector<GradientBucket> buckets,
                                                   std::optional<std::vector<std::size_t>> factored,
                                                   const Topology& topology, Rank self, int world_size);

}  // namespace gossamer
