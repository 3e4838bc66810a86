// Jacob et al.: "Quantization and training of neural networks for efficient integer-arithmetic-only
// inference", CVPR 2018.
#include "models/export/integer_network.h"

#include <algorithm>
#include <cmath>
#include <span>
#include <stdexcept>

namespace gossamer {
namespace {

// Returns whether quantizing before the operation gives the same result as quantizing after it.
bool commutes_with_rounding(const Operation& operation) {
  using Kind = Operation::Kind;
  return operation.kind == Kind::relu || operation.kind == Kind::max_pool ||
         operation.kind == Kind::reshape || operation.kind == Kind::crop || operation.kind == Kind::dropout;
}

// Returns each value's grid: that of the next value used in arithmetic, so that it is rounded only once.
std::map<std::string, Grid> activation_grids(const TrainedNetwork& trained,
                                             const std::map<std::string, ValueRange>& ranges) {
  std::map<std::string, std::vector<const Operation*>> readers;
  for (const Operation* operation : trained.operations()) {
    for (const std::string& input : operation->inputs) readers[input].push_back(operation);
  }
  std::map<std::string, Grid> grids;
  for (const auto& value : readers) {
    auto last = readers.find(value.first);
    while (last != readers.end() && last->second.size() == 1 && commutes_with_rounding(*last->second.front()))
      last = readers.find(last->second.front()->name);
    if (last == readers.end()) continue;
    const auto range = ranges.find(last->first);
    if (range == ranges.end() || !range->second.is_sane()) throw std::invalid_argument(last->first);
    grids[value.first] = grid_of(range->second);
  }
  return grids;
}

template <class Level>
IntegerTensor<Level> quantize_rows(std::vector<float>& values, std::vector<float> scales) {
  IntegerTensor<Level> tensor{std::vector<Level>(values.size()), std::move(scales)};
  const std::size_t width = values.size() / tensor.scales.size();
  for (std::size_t i = 0; i < values.size(); ++i) {
    const float scale = tensor.scales[i / width], level = std::nearbyint(values[i] / scale);
    tensor.levels[i] = static_cast<Level>(level);
    values[i] = level * scale;
  }
  return tensor;
}

std::vector<float> max_magnitude_per_row(const TrainedNetwork& trained, const std::string& name) {
  const std::vector<float>& values = trained.values.at(name);
  std::vector<float> largest(static_cast<std::size_t>(trained.network.tensor(name).shape.front()));
  const std::size_t width = values.size() / largest.size();
  for (std::size_t i = 0; i < values.size(); ++i)
    largest[i / width] = std::max(largest[i / width], std::abs(values[i]));
  return largest;
}

void quantize_weights_only(const std::string& name, TrainedNetwork& trained, IntegerNetwork& integers) {
  std::vector<float> scales = max_magnitude_per_row(trained, name);
  std::ranges::transform(scales, scales.begin(), weight_scale);
  integers.weights[name] = quantize_rows<std::int8_t>(trained.values.at(name), std::move(scales));
}

void quantize_layer(const Operation& layer, TrainedNetwork& trained, IntegerNetwork& integers) {
  // The bias of a row of tiny weights must still fit into the sums' 32 bits, beside the products.
  constexpr float kMostBias = 1 << 30;
  const float input_scale = integers.grids.at(layer.inputs.front()).scale;
  std::vector<float>& biases = trained.values.at(layer.tensors.at(1));
  std::vector<float> scales = max_magnitude_per_row(trained, layer.tensors[0]), bias_scales(scales.size());
  for (std::size_t row = 0; row < scales.size(); ++row) {
    scales[row] =
        weight_scale(std::max(scales[row], std::abs(biases[row]) / input_scale / kMostBias * kMostWeight));
    bias_scales[row] = scales[row] * input_scale;
  }
  integers.weights[layer.tensors[0]] =
      quantize_rows<std::int8_t>(trained.values.at(layer.tensors[0]), std::move(scales));
  integers.biases[layer.tensors[1]] = quantize_rows<std::int32_t>(biases, std::move(bias_scales));
}

}  // namespace

bool needs_ranges(const Network& network) { return !network.reads_tokens; }

IntegerNetwork round_to_integers(TrainedNetwork& trained, const std::map<std::string, ValueRange>& ranges) {
  IntegerNetwork integers;
  if (needs_ranges(trained.network)) integers.grids = activation_grids(trained, ranges);
  for (const Operation* operation : trained.operations()) {
    const bool is_lstm = operation->kind == Operation::Kind::lstm;
    if (is_dense_or_convolution(*operation) && !integers.grids.empty()) {
      quantize_layer(*operation, trained, integers);
    } else if (is_dense_or_convolution(*operation) || is_lstm) {
      for (const std::string& name : std::span(operation->tensors).first(is_lstm ? 2 : 1))
        quantize_weights_only(name, trained, integers);
    }
  }
  return integers;
}

}  // namespace gossamer
