#include "pipeline/virtual_stages.h"

#include <algorithm>
#include <numeric>

namespace gossamer {
namespace {

bool has_transfer_time(const StageMessage& message) {
  const Subject subject = message.subject;
  return (subject > Subject::batches && subject < Subject::orders) || subject == Subject::update ||
         (subject == Subject::weights && message.content.elements > 0);
}

}  // namespace

std::vector<double> forward_cost_shares(const ModelOutline& model) {
  const bool is_counted =
      std::ranges::any_of(model.blocks, [](const BlockOutline& block) { return block.multiplications > 0; });
  std::vector<double> shares;
  for (const BlockOutline& block : model.blocks) {
    double weights = 1;
    for (const TensorSpec& tensor : block.tensors)
      weights += static_cast<double>(floats_in_shape(tensor.shape));
    shares.push_back(is_counted ? static_cast<double>(block.multiplications) : weights);
  }
  const double sum = std::accumulate(shares.begin(), shares.end(), 0.0);
  for (double& share : shares) share /= sum;
  return shares;
}

StageTimeModel::StageTimeModel(const Options& options, const ModelOutline& model)
    : plan_(options), devices_(options), shares_(forward_cost_shares(model)) {}

Seconds StageTimeModel::example_seconds(Node node, BlockRange blocks, Round round,
                                        std::int64_t examples) const {
  double share = 0;
  for (std::size_t block = blocks.first; block < blocks.end; ++block) share += shares_[block];
  return share * devices_.training_seconds(examples, node, round) /
         static_cast<double>(devices_.planned_samples(examples, node, round));
}

Seconds StageTimeModel::message_arrival_time(const StageMessage& message, Node to) {
  if (!has_transfer_time(message)) return message.sent;
  const std::size_t bytes = message.traffic_bytes();
  // A stage's traffic with all shards shares one link, so shard ids are mapped to the leader's.
  Seconds& busy_until = busy_until_[{std::min(message.from, plan_.leader()), std::min(to, plan_.leader())}];
  if (!plan_.is_stage(message.from) || !plan_.is_stage(to)) {
    const auto seconds = [&](std::size_t size) {
      return plan_.is_stage(to) ? devices_.download_seconds(size, to, message.round)
                                : devices_.upload_seconds(size, message.from, message.round);
    };
    const Seconds arrives = std::max(busy_until, message.sent) + seconds(bytes);
    busy_until = arrives - seconds(0);
    return arrives;
  }
  const DeviceModel::Wire out = devices_.wire(message.from, message.round);
  const double rate = std::min(out.up, devices_.wire(to, message.round).down);
  busy_until = std::max(busy_until, message.sent) + out.transmissions * static_cast<double>(bytes) / rate;
  return busy_until + out.transmissions * out.latency;
}

CutCosts StageTimeModel::costs(std::int64_t examples) const {
  const auto seconds = [&](Node node) { return example_seconds(node, {0, shares_.size()}, 1, examples); };
  CutCosts costs{shares_, examples};
  for (double& block : costs.block_seconds) block *= seconds(0) * static_cast<double>(examples);
  for (Node node = 0; node < plan_.stages; ++node) {
    costs.stage_speeds.push_back(seconds(0) / seconds(node));
    if (!plan_.is_last(node))
      costs.link_rates.push_back(std::min(devices_.wire(node, 1).up, devices_.wire(node + 1, 1).down));
  }
  return costs;
}

}  // namespace gossamer
