#include "models/export/trained_network.h"

#include <algorithm>
#include <cmath>
#include <span>
#include <stdexcept>

namespace gossamer {
namespace {

void fold_norm(const Operation& norm, Operation& convolution, Block& block, TrainedNetwork& trained) {
  const auto of_norm = [&](std::size_t index, std::size_t channel) {
    return static_cast<double>(trained.values.at(norm.tensors[index])[channel]);
  };
  const auto channels = static_cast<std::size_t>(norm.shape.front());
  if (convolution.tensors.size() == 1) {
    convolution.tensors.push_back(convolution.name + ".bias");
    block.tensors.push_back({.name = convolution.tensors.back(), .shape = {norm.shape.front()}});
    trained.values[convolution.tensors.back()].resize(channels);
  }
  std::vector<float>& weights = trained.values.at(convolution.tensors[0]);
  std::vector<float>& biases = trained.values.at(convolution.tensors[1]);
  const std::size_t width = weights.size() / channels;
  for (std::size_t channel = 0; channel < channels; ++channel) {
    const double factor = of_norm(0, channel) / std::sqrt(of_norm(3, channel) + kNormEpsilon);
    for (float& weight : std::span(weights).subspan(channel * width, width))
      weight = static_cast<float>(weight * factor);
    biases[channel] =
        static_cast<float>((biases[channel] - of_norm(2, channel)) * factor + of_norm(1, channel));
  }
  for (const std::string& name : norm.tensors) trained.values.erase(name);
  convolution.name = norm.name;
}

}  // namespace

std::vector<const Operation*> TrainedNetwork::operations() const {
  std::vector<const Operation*> all;
  for (const Block& block : network.blocks) {
    for (const Operation& operation : block.operations) all.push_back(&operation);
  }
  return all;
}

std::int64_t TrainedNetwork::parameters() const {
  std::int64_t count = 0;
  for (const auto& [name, tensor] : values) {
    if (network.tensor(name).role == NetworkTensor::Role::parameter) count += std::ssize(tensor);
  }
  return count;
}

std::int64_t TrainedNetwork::nonzero_parameters() const {
  std::int64_t count = parameters();
  for (const auto& [name, tensor] : values) {
    if (network.tensor(name).role == NetworkTensor::Role::parameter)
      count -= std::ranges::count(tensor, 0.0F);
  }
  return count;
}

std::int64_t TrainedNetwork::multiplications() const {
  std::int64_t count = 0;
  for (const Operation* operation : operations()) count += network.multiplications(*operation);
  return count;
}

void fold_batch_norms(TrainedNetwork& trained) {
  for (Block& block : trained.network.blocks) {
    std::vector<Operation> kept;
    for (const Operation& operation : block.operations) {
      if (operation.kind != Operation::Kind::batch_norm) {
        kept.push_back(operation);
        continue;
      }
      if (kept.empty() || kept.back().kind != Operation::Kind::convolution ||
          kept.back().name != operation.inputs.front())
        throw std::logic_error(operation.name + ": a batch norm without a convolution before it");
      fold_norm(operation, kept.back(), block, trained);
    }
    block.operations = std::move(kept);
    std::erase_if(block.tensors,
                  [&](const NetworkTensor& tensor) { return !trained.values.contains(tensor.name); });
  }
}

}  // namespace gossamer
