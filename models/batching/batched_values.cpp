#include "models/batching/batched_values.h"

#include <torch/torch.h>

#include <algorithm>

namespace gossamer {
namespace {

std::vector<c10::IValue> container_elements(const c10::IValue& value) {
  if (value.isList()) return value.toListRef().vec();
  if (value.isTuple()) return value.toTupleRef().elements().vec();
  std::vector<c10::IValue> elements;
  if (!value.isGenericDict()) return elements;
  for (const auto& entry : value.toGenericDict()) {
    elements.push_back(entry.key());
    elements.push_back(entry.value());
  }
  return elements;
}

// Returns the address of a value's mutable memory; null if it cannot be changed in place.
const void* mutable_address(const c10::IValue& value) {
  if (value.isTensor() && value.toTensor().has_storage())
    return value.toTensor().storage().unsafeGetStorageImpl();
  return value.isTensor() || value.isList() || value.isGenericDict() ? value.internalToPointer() : nullptr;
}

}  // namespace

at::Tensor expand_as_autograd_leaf(const at::Tensor& value, at::IntArrayRef sizes) {
  return value.detach().expand(sizes).detach().requires_grad_();
}

BatchedValues::BatchedValues(std::int64_t examples, const NamedTensors& parameters,
                             std::vector<LayerTrace>& traces)
    : examples_(examples), named_(parameters), traces_(traces) {
  for (const auto& [name, tensor] : parameters)
    parameters_.emplace(tensor.unsafeGetTensorImpl(), Parameter{&name});
}

bool BatchedValues::is_batched(const at::Tensor& tensor) const {
  return batched_.contains(tensor.unsafeGetTensorImpl());
}

bool BatchedValues::is_parameter(const at::Tensor& tensor) const {
  return parameters_.contains(tensor.unsafeGetTensorImpl());
}

bool BatchedValues::has_non_constant_tensor(const c10::IValue& value) const {
  if (value.isTensor()) return is_batched(value.toTensor()) || value.toTensor().requires_grad();
  return std::ranges::any_of(container_elements(value),
                             [&](const c10::IValue& element) { return has_non_constant_tensor(element); });
}

at::IntArrayRef BatchedValues::shape_of(const at::Tensor& tensor) const {
  return tensor.sizes().slice(is_batched(tensor) ? 1 : 0);
}

at::Tensor BatchedValues::mark_batched(const at::Tensor& tensor) {
  if (!tensor.defined() || tensor.dim() == 0 || tensor.size(0) != examples_)
    throw NotBatchable("an operator has changed the axis of the examples");
  return batched_.emplace(tensor.unsafeGetTensorImpl(), tensor).first->second;
}

at::Tensor BatchedValues::batched(const at::Tensor& tensor) {
  if (is_batched(tensor)) return tensor;
  std::vector<std::int64_t> sizes = tensor.sizes().vec();
  sizes.insert(sizes.begin(), examples_);
  mark_read_only(tensor);
  if (!tensor.requires_grad()) return mark_batched(tensor.expand(sizes));
  if (!is_parameter(tensor)) throw NotBatchable("a weight is tied to a view of another");
  at::Tensor& expanded = parameters_.at(tensor.unsafeGetTensorImpl()).expanded;
  if (!expanded.defined()) {
    use(tensor);
    expanded = mark_batched(expand_as_autograd_leaf(tensor, sizes));
    traces_.push_back({.kind = LayerTrace::Kind::expanded, .weight = tensor, .bias = {}, .output = expanded});
  }
  return expanded;
}

at::Tensor BatchedValues::batched_with_rank(const at::Tensor& tensor, std::int64_t rank) {
  at::Tensor result = batched(tensor);
  while (result.dim() <= rank) result = result.unsqueeze(1);
  return mark_batched(result);
}

// Allows one use per parameter: the norms of two layers' gradients do not give the norm of their sum.
void BatchedValues::use(const at::Tensor& parameter) {
  Parameter& entry = parameters_.at(parameter.unsafeGetTensorImpl());
  if (parameter.numel() == 0) throw NotBatchable(*entry.name + " is empty");
  if (std::exchange(entry.is_used, true))
    throw NotBatchable(*entry.name + " is used outside of its layer, or twice");
}

void BatchedValues::add_layer(LayerTrace trace) {
  if (!trace.output.defined()) return;
  if (trace.input.numel() == 0 || trace.output.numel() == 0) throw NotBatchable("a layer is empty");
  use(trace.weight);
  if (trace.bias.defined()) use(trace.bias);
  if (trace.input.requires_grad()) trace.input = trace.input.detach();
  input_versions_.emplace_back(trace.input, trace.input._version());
  traces_.push_back(std::move(trace));
}

void BatchedValues::finish() {
  for (const auto& [input, version] : input_versions_) {
    if (input._version() != version) throw NotBatchable("the input of a layer is overwritten");
  }
  for (const auto& [name, tensor] : named_) {
    if (!parameters_.at(tensor.unsafeGetTensorImpl()).is_used && tensor.numel() > 0) batched(tensor);
  }
}

void BatchedValues::mark_read_only(const c10::IValue& value) {
  if (const void* const memory = mutable_address(value)) protected_.emplace(memory, value);
  for (const c10::IValue& element : container_elements(value)) mark_read_only(element);
}

void BatchedValues::check_writable(const c10::IValue& value) const {
  if (protected_.contains(mutable_address(value)))
    throw NotBatchable("it writes to a value that the examples share");
}

}  // namespace gossamer
