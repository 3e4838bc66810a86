#include "models/networks/network.h"

#include <stdexcept>

namespace gossamer {

std::int64_t element_count(const std::vector<std::int64_t>& shape) {
  std::int64_t count = 1;
  for (const std::int64_t extent : shape) count *= extent;
  return count;
}

std::int64_t NetworkTensor::size() const { return element_count(shape); }

bool is_dense_or_convolution(const Operation& operation) {
  return operation.kind == Operation::Kind::convolution || operation.kind == Operation::Kind::dense;
}

const NetworkTensor& Network::tensor(const std::string& name) const {
  for (const Block& block : blocks) {
    for (const NetworkTensor& tensor : block.tensors) {
      if (tensor.name == name) return tensor;
    }
  }
  throw std::out_of_range("the network has no tensor " + name);
}

const Operation& Network::operation(const std::string& name) const {
  for (const Block& block : blocks) {
    for (const Operation& operation : block.operations) {
      if (operation.name == name) return operation;
    }
  }
  throw std::out_of_range("the network has no operation " + name);
}

const std::vector<std::int64_t>& Network::shape_of(const std::string& output) const {
  return output == kNetworkInput ? input : operation(output).shape;
}

std::int64_t Network::multiplications(const Operation& operation) const {
  const auto size = [&](std::size_t index) { return tensor(operation.tensors[index]).size(); };
  const std::int64_t outputs = element_count(operation.shape);
  switch (operation.kind) {
    case Operation::Kind::convolution:
      return size(0) * (outputs / operation.shape.front());
    case Operation::Kind::dense:
      return size(0) * (outputs / operation.shape.back());
    case Operation::Kind::lstm:
      return (size(0) + size(1)) * operation.shape.front();
    default:
      return 0;
  }
}

}  // namespace gossamer
