#pragma once

#include <vector>

#include "client/trainers/gradient_exchange.h"
#include "core/model.h"
#include "peers/means/gradient_buckets.h"

namespace gossamer {

// How the gradients of a model travel among so many peers of sync_sgd: as floats, as factors or compressed.
class StepPlan {
 public:
  // The references outlive it. Throws ConfigError if compression.all_reduce is impossible for this model.
  StepPlan(const Options& options, const Model& model, const Topology& topology, int world_size);

  // With compressors and residuals of their own.
  ExchangeSettings settings_of(Rank self) const;
  // What travels in a step: these floats, and these means.
  StepFloats floats() const;
  std::vector<RoutedMessages> means() const;

 private:
  bool is_shorter_compressed(const TensorSpec& weight) const;

  const Options options_;
  const Model& model_;
  const Topology& topology_;
  const int world_size_;
  const bool has_means_;
  ExchangeSettings settings_;
  std::vector<GradientBucket> buckets_;
};

}  // namespace gossamer
