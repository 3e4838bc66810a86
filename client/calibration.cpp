#include "client/calibration.h"

#include <torch/torch.h>

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "client/trainers/batches/batch_room.h"
#include "core/error.h"
#include "models/networks/network_model.h"

namespace gossamer {
namespace {

// Installs hooks on a model for this object's lifetime.
class ScopedNetworkHooks {
 public:
  ScopedNetworkHooks(Model& model, NetworkHooks hooks) : model_(dynamic_cast<NetworkModel&>(model)) {
    model_.set_hooks(std::move(hooks));
  }
  ~ScopedNetworkHooks() { model_.set_hooks({}); }
  ScopedNetworkHooks(const ScopedNetworkHooks&) = delete;
  ScopedNetworkHooks& operator=(const ScopedNetworkHooks&) = delete;

 private:
  NetworkModel& model_;
};

// Rounds a weight to 8 bits per row. Folding in a batch norm's per-channel factor changes no integer.
at::Tensor rounded_weight(const at::Tensor& weight) {
  const at::Tensor rows = weight.detach().flatten(1);
  at::Tensor scales = rows.abs().amax(1, /*keepdim=*/true);
  for (float& scale : std::span(scales.data_ptr<float>(), static_cast<std::size_t>(scales.numel())))
    scale = weight_scale(scale);
  return weight + rows.div(scales).round_().mul_(scales).sub_(rows).view_as(weight);
}

std::map<std::string, Grid> grids_of_layer_inputs(const NetworkModel& model) {
  const std::map<std::string, ValueRange> ranges = ranges_by_name(*model.layout(), model.values());
  std::map<std::string, Grid> grids;
  if (ranges.empty()) return grids;
  for (const Block& block : model.network().blocks) {
    for (const Operation& operation : block.operations) {
      if (!is_dense_or_convolution(operation) && operation.kind != Operation::Kind::add) continue;
      for (const std::string& input : operation.inputs) grids[input] = grid_of(ranges.at(input));
    }
  }
  return grids;
}

}  // namespace

void add_range_tensors(Model& model) {
  const Network& network = dynamic_cast<const NetworkModel&>(model).network();
  std::vector<TensorSpec> tensors;
  if (!network.reads_tokens) tensors.push_back(range_tensor(kNetworkInput));
  for (const Block& block : network.blocks) {
    for (const Operation& operation : block.operations) tensors.push_back(range_tensor(operation.name));
  }
  if (tensors.size() > kMostRanges)
    throw ConfigError("quantization.method: the model has " + std::to_string(tensors.size()) +
                      " operations; expected at most " + std::to_string(kMostRanges));
  model.add_companions(std::move(tensors));
}

std::map<std::string, ValueRange> measure_ranges(Model& model, const ExampleSet& examples,
                                                 std::int64_t most) {
  constexpr std::int64_t kAtOnce = 50;
  std::map<std::string, ValueRange> found;
  bool is_finite = true;
  const auto note = [&](const std::string& name, const at::Tensor& output) {
    const ValueRange range{std::min(output.min().item<float>(), 0.0F),
                           std::max(output.max().item<float>(), 0.0F)};
    is_finite = is_finite && range.is_sane();
    found[name].widen(range);
    return output;
  };
  const ScopedNetworkHooks hooked(model, {.output = note});
  const at::NoGradGuard no_grad;
  if (at::get_num_threads() != 1) at::set_num_threads(1);
  model.set_training(false);
  BatchRoom room;
  room.allocate(examples.shape(), kAtOnce);
  const std::int64_t count = std::min(most, examples.size());
  for (std::int64_t begin = 0; begin < count; begin += kAtOnce) {
    std::vector<std::int64_t> indices;
    for (std::int64_t i = begin; i < std::min(begin + kAtOnce, count); ++i)
      indices.push_back(i * examples.size() / count);
    room.gather(examples, indices);
    model.forward(room.features());
  }
  model.set_training(true);
  if (!is_finite) found.clear();
  return found;
}

at::Tensor forward_rounded(Model& model, const at::Tensor& features) {
  const std::map<std::string, Grid> grids = grids_of_layer_inputs(dynamic_cast<const NetworkModel&>(model));
  if (grids.empty()) return model.forward(features);
  const auto round_weight = [](const Operation& operation, std::size_t index, const at::Tensor& tensor) {
    return index == 0 && is_dense_or_convolution(operation) ? rounded_weight(tensor) : tensor;
  };
  const auto round_output = [&](const std::string& name, const at::Tensor& output) {
    const auto grid = grids.find(name);
    if (grid == grids.end()) return output;
    return at::fake_quantize_per_tensor_affine(output, static_cast<double>(grid->second.scale),
                                               grid->second.zero_point, 0, Grid::kLastLevel);
  };
  const ScopedNetworkHooks hooked(model, {.weight = round_weight, .output = round_output});
  return model.forward(features);
}

}  // namespace gossamer
