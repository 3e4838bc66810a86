#pragma once

#include <optional>
#include <vector>

#include "client/trainers/exchange/gradient_exchange.h"
#include "models/model.h"
#include "peers/means/gradient_buckets.h"

namespace gossamer {

// Decides how a model's gradients are sent among sync_sgd peers: as floats, as factors or compressed.
class StepPlan {
 public:
  // The references must outlive it. Throws ConfigError if compression.all_reduce is impossible for the model.
  StepPlan(const Options& options, const Model& model, const Topology& topology, int world_size);

  // Returns a rank's exchange settings, with new compressors and residuals.
  ExchangeSettings settings_of(Rank self) const;
  // Return a step's traffic: its uncompressed floats, and the messages of its compressed means.
  StepFloats floats() const;
  std::vector<RoutedMessages> means() const;

 private:
  bool compression_beats_gathering(const TensorSpec& weight) const;

  const Options options_;
  const Model& model_;
  const Topology& topology_;
  const int world_size_;
  ExchangeSettings settings_;
  std::vector<GradientBucket> buckets_;
  // Under compression.all_reduce = auto: the offsets of the weights that travel as factors without
  // compression.
  std::optional<std::vector<std::size_t>> factored_;
};

}  // namespace gossamer
