#pragma once

#include <map>
#include <utility>
#include <vector>

#include "pipeline/messages.h"
#include "simulation/device_model.h"

namespace gossamer {

// Returns each block's share of a forward pass, by its multiplications, or if they are unknown its weights.
std::vector<double> forward_cost_shares(const ModelOutline& model);

// Stages and their links in virtual time. Each node is a device of [devices] and [network].
class StageTimeModel {
 public:
  StageTimeModel(const Options& options, const ModelOutline& model);

  // Returns the time of one example's forward and backward pass through these blocks.
  Seconds example_seconds(Node node, BlockRange blocks, Round round, std::int64_t examples) const;
  // Returns when a message arrives. A link carries one message at a time in each direction. Only weights,
  // labels, activations and gradients take time.
  Seconds message_arrival_time(const StageMessage& message, Node to);
  // Returns the modelled costs of the first pipeline, for choose_cuts().
  CutCosts costs(std::int64_t examples) const;

 private:
  PipelinePlan plan_;
  DeviceModel devices_;
  std::vector<double> shares_;
  std::map<std::pair<Node, Node>, Seconds> busy_until_;
};

}  // namespace gossamer
