#include "engine/c/loop_update.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "core/byte_source.h"
#include "core/tensors/narrow_form.h"

namespace gossamer {
namespace {

// Returns the buffer that begins with the model if nobody else holds it, and otherwise null.
FloatBuffer* unshared_buffer(const SharedFloats& model) {
  FloatBuffer* const buffer = reusable_buffer(model.owner);
  return buffer != nullptr && buffer->data() == model.values.data() ? buffer : nullptr;
}

// Returns whether a parameter has changed. Buffers do not count: batch norm changes them without training.
bool changes_parameter(const TensorSpec& tensor, std::span<const float> difference) {
  return tensor.role == TensorRole::parameter &&
         std::ranges::any_of(difference, [](float value) { return value != 0; });
}

// Calls use(the tensor's index, its bytes) for a vector in the NarrowForm.
template <class Byte, class Use>
void for_each_narrow_tensor(RunTensors run, std::span<Byte> bytes, const Use& use) {
  for (std::size_t i = 0; i < run.size(); ++i) {
    const std::size_t length = run[i].size * element_bytes(narrow_type(run[i]));
    if (length > 0) use(i, bytes.first(length));
    bytes = bytes.subspan(length);
  }
}

FloatBuffer aligned_floats(std::span<const std::byte> bytes) {
  FloatBuffer values(bytes.size() / sizeof(float));
  std::memcpy(values.data(), bytes.data(), bytes.size());
  return values;
}

}  // namespace

void load_model_of_request(RunTensors run, const LoopRequest& request, LoopTensors loop) {
  if (request.narrow.size() == 0) return load_model(run, request.model.values, loop);
  const auto memory = loop_tensor_memory(run, loop);
  for_each_narrow_tensor(run, request.narrow.bytes, [&](std::size_t i, std::span<const std::byte> bytes) {
    if (narrow_type(run[i]) != run[i].type) return from_floats(run[i].type, aligned_floats(bytes), memory[i]);
    std::memcpy(memory[i].data(), bytes.data(), bytes.size());
  });
}

LoopUpdate::LoopUpdate(RunTensors run, LoopRequest& request, LoopTensors loop, bool may_be_narrow)
    : run_(run), request_(request), may_be_narrow_(may_be_narrow) {
  bool is_safe = may_be_narrow || unshared_buffer(request.model) != nullptr;
  if (is_safe) trained_ = loop_tensor_memory(run, loop);
  for (std::size_t i = 0; is_safe && i < run.size(); ++i)
    is_safe = are_elements_within(Magnitude::moderate, run[i].type, trained_[i]);
  if (is_safe) return;
  FloatBuffer wide;
  if (request.narrow.size() > 0) {
    const NarrowForm form(run);
    wide.resize(form.floats());
    form.read_model(request.narrow, 0, wide);
  }
  difference_ = loop_minus_model(run, wide.empty() ? request.model.values : wide, loop);
}

bool LoopUpdate::write(Update& update) {
  if (difference_.empty() && may_be_narrow_) return write_narrow(update);
  if (difference_.empty()) subtract_in_place();
  update.values = std::move(difference_);
  return std::ranges::any_of(run_, [&](const TensorSpec& tensor) {
    return changes_parameter(tensor, std::span(update.values).subspan(tensor.offset, tensor.size));
  });
}

void LoopUpdate::subtract_in_place() {
  difference_ = std::move(*unshared_buffer(request_.model));
  difference_.resize(request_.model.size());
  request_.model = {};
  for (std::size_t i = 0; i < run_.size(); ++i) {
    const auto values = std::span(difference_).subspan(run_[i].offset, run_[i].size);
    if (!is_exchanged(run_[i])) {
      std::ranges::fill(values, 0.0F);
    } else {
      difference_from_model(run_[i], trained_[i], values, values);
    }
  }
}

bool LoopUpdate::write_narrow(Update& update) {
  SharedBytes model = std::exchange(request_.narrow, {});
  if (model.size() == 0) model = NarrowForm(run_).of(request_.model);
  std::span<std::byte> payload;
  if (FloatBuffer* const buffer = reusable_buffer(model.owner)) {
    payload = std::as_writable_bytes(std::span(*buffer)).first(model.size());
    update.narrow = {model.owner, payload};
  } else {
    const auto copy = std::make_shared<ByteBuffer>(model.size());
    read_bytes(model, 0, *copy);
    payload = *copy;
    update.narrow = {copy, payload};
  }
  bool has_change = false;
  for_each_narrow_tensor(run_, payload, [&](std::size_t i, std::span<std::byte> bytes) {
    const TensorSpec& tensor = run_[i];
    if (narrow_type(tensor) == TensorType::f32) {
      FloatBuffer values = aligned_floats(bytes);
      difference_from_model(tensor, trained_[i], values, values);
      has_change = has_change || changes_parameter(tensor, values);
      std::memcpy(bytes.data(), values.data(), bytes.size());
    } else {
      has_change = has_change || (tensor.role == TensorRole::parameter &&
                                  std::memcmp(bytes.data(), trained_[i].data(), bytes.size()) != 0);
      std::memcpy(bytes.data(), trained_[i].data(), bytes.size());
    }
  });
  return has_change;
}

}  // namespace gossamer
