#include "peers/data_parallel/loop_replica.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>
#include <limits>
#include <numeric>

#include "compression/compressor.h"
#include "core/checksum.h"
#include "core/error.h"
#include "core/settings/run_kind.h"
#include "core/text/text.h"

namespace gossamer {
namespace {

// Tensors are processed in pieces that stay in the cache, so each is read from memory once.
constexpr std::size_t kPieceFloats = std::size_t{1} << 12U;

// The first fields of a packed state.
struct PackedSizes {
  std::uint64_t moment_floats, loop_bytes;
};

// Returns the all-reduce's layout. For gradients it ends with a never-compressed flag per parameter tensor.
ParameterLayout all_reduce_layout(std::vector<TensorSpec> specs, bool is_local) {
  const std::int64_t parameters = std::ranges::count(specs, TensorRole::parameter, &TensorSpec::role);
  if (!is_local)
    specs.push_back(
        {"has gradient", {parameters}, 0, static_cast<std::size_t>(parameters), TensorRole::buffer});
  return ParameterLayout(std::move(specs));
}

std::string describe_tensor(const TensorSpec& spec) {
  std::vector<std::string> extents;
  extents.reserve(spec.shape.size());
  for (const std::int64_t extent : spec.shape) extents.push_back(std::to_string(extent));
  return "tensor " + spec.name + " = " + (spec.role == TensorRole::buffer ? "buffer " : "parameter ") +
         std::string(name_of(spec.type)) + " [" + joined(extents) + "]\n";
}

LoopReplica::Data require_non_null(LoopReplica::Data data, const char* name) {
  if (data == nullptr) throw LoopError(LoopError::Cause::call, std::string(name) + " is null");
  return data;
}

std::size_t floats_for_bytes(std::size_t bytes) { return (bytes + sizeof(float) - 1) / sizeof(float); }

}  // namespace

LoopReplica::LoopReplica(const Options& options, bool is_local, const Model& model)
    : is_local_(is_local),
      is_plain_(!has_update_compressor(options) && !keeps_state(options)),
      declared_(model.data.size()),
      layout_(all_reduce_layout(model.tensors, is_local_)),
      first_anchored_(is_local_ ? 0 : layout_.parameter_count()),
      anchor_(layout_.size() - first_anchored_, 0.0F),
      input_(layout_.size() + (is_plain_ ? 1 : 0)),
      optimizer_(server_optimizers().make(options)) {
  for (const TensorSpec& spec : std::span(layout_.tensors()).first(layout_.tensors().size() - !is_local_)) {
    const Tensor tensor{spec, model.indices.at(spec.name)};
    terms_ += describe_tensor(spec);
    const auto bytes = bytes_of(tensor, model.data.data());
    if (!is_local_ && spec.role == TensorRole::parameter) {
      by_gradient_.push_back(tensor);
      parameter_bytes_ += bytes.size();
      continue;
    }
    by_change_.push_back(tensor);
    if (const auto refusal = to_floats(spec.type, bytes, anchor_of(tensor)))
      throw Coded(LoopError(LoopError::Cause::value, "tensor " + spec.name + ": " + *refusal),
                  {FailureCode::tensor, spec.name});
  }
  if (!model.frozen_checksum.empty())
    terms_ += "the checksum of the frozen tensors = " + model.frozen_checksum + '\n';

  // Find the sizes of the optimizer's moments by a trial step. Each has a float per parameter, or one in all.
  const auto probe = server_optimizers().make(options);
  std::array<float, 2> values{}, change{};
  probe->step(values, change);
  for (const FloatBuffer& moment : probe->state())
    moment_sizes_.push_back(moment.size() == values.size() ? layout_.parameter_count() : moment.size());
}

std::span<const float> LoopReplica::all_reduce_input(Data model, Data gradients, float weight) {
  const float factor = is_plain_ ? weight : 1;
  float* has_gradient = input_.data() + layout_.size() - by_gradient_.size();
  try {
    for (const Tensor& tensor : by_gradient_) {
      const bool counts = weight > 0 && require_non_null(gradients, "gradients")[tensor.index] != nullptr;
      *has_gradient++ = counts ? factor : 0;
      read(tensor, counts ? gradients : nullptr, {}, factor);
    }
    for (const Tensor& tensor : by_change_)
      read(tensor, weight > 0 ? require_non_null(model, "model") : nullptr, anchor_of(tensor), factor);
  } catch (const LoopError& error) {
    if (error.cause == LoopError::Cause::value) copy_anchor_to_model(model);
    throw;
  }
  if (is_plain_) input_.back() = weight;
  return input_;
}

// Reads a tensor into input_; zeros without `data`. A value equal to its anchor gives 0, even if infinite.
void LoopReplica::read(const Tensor& tensor, Data data, std::span<const float> anchor, float factor) {
  const TensorSpec& spec = tensor.spec;
  const std::span<float> all = std::span(input_).subspan(spec.offset, spec.size);
  if (data == nullptr) return std::fill(all.begin(), all.end(), 0.0F);
  const std::span<const std::byte> bytes = bytes_of(tensor, data);
  const std::size_t width = element_bytes(spec.type);
  const auto invalid = [&](const std::string& why) {
    return Coded(LoopError(LoopError::Cause::value,
                           (anchor.empty() ? "the gradient of " : "tensor ") + spec.name + why),
                 {anchor.empty() ? FailureCode::gradient : FailureCode::tensor, spec.name});
  };
  for (std::size_t first = 0; first < spec.size; first += kPieceFloats) {
    const std::span<float> piece = all.subspan(first, std::min(kPieceFloats, spec.size - first));
    if (const auto refusal = to_floats(spec.type, bytes.subspan(first * width, piece.size() * width), piece))
      throw invalid(' ' + *refusal);
    for (std::size_t i = 0; !anchor.empty() && i < piece.size(); ++i) {
      const float before = anchor[first + i];
      const bool is_same = std::bit_cast<std::uint32_t>(piece[i]) == std::bit_cast<std::uint32_t>(before);
      piece[i] = is_same ? 0 : piece[i] - before;
    }
    if (factor != 1) std::ranges::for_each(piece, [factor](float& value) { value *= factor; });
    if (!all_finite(std::as_bytes(piece))) throw invalid(" has NaN or an infinity; expected finite numbers");
  }
}

bool LoopReplica::read_gradients(Data gradients, float weight, float scale, std::span<float> vector,
                                 std::span<float> overflows) const {
  bool has_finite = false;
  const float share = is_plain_ ? weight : 1, factor = is_plain_ ? weight : 1 / scale;
  float* has_gradient = vector.data() + layout_.parameter_count();
  for (const Tensor& tensor : by_gradient_) {
    const std::span<float> values = vector.subspan(tensor.spec.offset, tensor.spec.size);
    const bool counts = weight > 0 && gradients[tensor.index] != nullptr;
    *has_gradient++ = counts ? share : 0;
    if (!counts) {
      std::ranges::fill(values, 0.0F);
    } else if (to_floats(tensor.spec.type, bytes_of(tensor, gradients), values)) {
      std::ranges::fill(values, std::numeric_limits<float>::infinity());  // beyond float32
    } else if (factor != 1) {
      std::ranges::for_each(values, [factor](float& value) { value *= factor; });
    }
    const bool overflowed = !is_plain_ && !all_finite(std::as_bytes(values));
    if (overflowed) std::ranges::fill(values, 0.0F);
    overflows[tensor.index] = overflowed ? 1 : 0;
    has_finite |= counts && !overflowed;
  }
  if (is_plain_) vector.back() = weight;
  return has_finite;
}

std::uint64_t LoopReplica::checksum_of_parameters(Data model) const {
  std::vector<std::uint64_t> checksums;
  checksums.reserve(by_gradient_.size());
  for (const Tensor& tensor : by_gradient_) checksums.push_back(checksum_of(bytes_of(tensor, model)));
  return checksum_of(std::as_bytes(std::span(checksums)));
}

std::vector<std::uint8_t> LoopReplica::gradient_flags(std::span<const float> sum) const {
  std::vector<std::uint8_t> flags(declared_);
  const float* share = sum.data() + layout_.size() - by_gradient_.size();
  for (const Tensor& tensor : by_gradient_) flags[tensor.index] = *share++ > 0 ? 1 : 0;
  return flags;
}

void LoopReplica::apply(std::span<const float> sum, Data model, Data gradients, float scale, float own_share,
                        std::span<const float> overflows) {
  const std::vector<std::uint8_t> has_gradient = gradient_flags(sum);
  for (const Tensor& tensor : by_change_) bytes_of(tensor, model);  // validates before anything is changed
  const float factor = !is_plain_ ? scale : sum.back() > 0 ? 1 / sum.back() : 0;
  const auto times = [](float by) { return [by](float value) { return value * by; }; };
  std::array<float, kPieceFloats> piece;
  for (const Tensor& tensor : by_gradient_) {
    if (has_gradient[tensor.index] == 0) continue;
    // Compressors cannot carry an overflow, so restore it here as NaN.
    const auto scaled = times(overflows[tensor.index] > 0 ? std::numeric_limits<float>::quiet_NaN() : factor);
    const TensorSpec& spec = tensor.spec;
    const std::span<std::byte> bytes = bytes_of(tensor, gradients);
    if (spec.type == TensorType::f32) {
      std::ranges::transform(sum.subspan(spec.offset, spec.size), reinterpret_cast<float*>(bytes.data()),
                             scaled);
      continue;
    }
    const std::size_t width = element_bytes(spec.type);
    for (std::size_t first = 0; first < spec.size; first += kPieceFloats) {
      const std::size_t count = std::min(kPieceFloats, spec.size - first);
      std::ranges::transform(sum.subspan(spec.offset + first, count), piece.begin(), scaled);
      from_floats(spec.type, std::span(piece).first(count), bytes.subspan(first * width, count * width));
    }
  }
  const std::span<float> change = std::span(input_).subspan(first_anchored_, anchor_.size());
  std::ranges::transform(sum.subspan(first_anchored_, anchor_.size()), change.begin(), times(factor));
  const std::size_t parameters = is_local_ ? layout_.parameter_count() : 0;
  if (is_local_) optimizer_->step(std::span(anchor_).first(parameters), change.first(parameters));
  for (std::size_t i = parameters; i < anchor_.size(); ++i) anchor_[i] += change[i];
  for (const Tensor& tensor : by_change_) round_to(tensor.spec.type, anchor_of(tensor));
  own_share == 0 ? copy_anchor_to_model(model) : mix_with_anchor(model, own_share);
}

FloatBuffer LoopReplica::pack(Data model, std::span<const std::byte> of_loop) const {
  const FloatBuffer own_moments = moments();
  const PackedSizes sizes{own_moments.size(), of_loop.size()};
  FloatBuffer state(floats_for_bytes(sizeof sizes + parameter_bytes_ + of_loop.size()) + anchor_.size() +
                        own_moments.size(),
                    0.0F);
  auto next = std::as_writable_bytes(std::span(state)).begin();
  const auto append = [&](auto part) { next = std::ranges::copy(std::as_bytes(part), next).out; };
  append(std::span(&sizes, 1));
  append(std::span(anchor_));
  append(std::span(own_moments));
  for (const Tensor& tensor : by_gradient_) append(bytes_of(tensor, model));
  append(of_loop);
  return state;
}

LoopReplica::PackedState LoopReplica::unpack(std::span<const float> state) const {
  constexpr std::size_t kFirst = sizeof(PackedSizes) / sizeof(float);
  PackedSizes sizes{};
  if (state.size() >= kFirst) std::memcpy(&sizes, state.data(), sizeof sizes);
  const std::size_t floats = kFirst + anchor_.size() + sizes.moment_floats;
  if ((sizes.moment_floats != 0 && sizes.moment_floats != moment_floats()) ||
      sizes.loop_bytes > state.size_bytes() ||
      state.size() != floats + floats_for_bytes(parameter_bytes_ + sizes.loop_bytes))
    throw RunError("a member has sent a state of an invalid length");
  const std::span<const std::byte> rest = std::as_bytes(state.subspan(floats));
  return {state.subspan(kFirst, anchor_.size()), state.subspan(kFirst + anchor_.size(), sizes.moment_floats),
          rest.first(parameter_bytes_), rest.subspan(parameter_bytes_, sizes.loop_bytes)};
}

std::span<const std::byte> LoopReplica::loop_bytes_in_state(std::span<const float> state) const {
  return unpack(state).of_loop;
}

void LoopReplica::adopt(std::span<const float> state, Data model) {
  PackedState packed = unpack(state);
  std::ranges::copy(packed.anchor, anchor_.begin());
  restore(packed.moments);
  copy_anchor_to_model(model);
  for (const Tensor& tensor : by_gradient_) {
    const std::span<std::byte> bytes = bytes_of(tensor, model);
    std::ranges::copy(packed.parameters.first(bytes.size()), bytes.begin());
    packed.parameters = packed.parameters.subspan(bytes.size());
  }
}

FloatBuffer LoopReplica::moments() const {
  FloatBuffer all;
  for (const FloatBuffer& moment : optimizer_->state()) all.insert(all.end(), moment.begin(), moment.end());
  return all;
}

void LoopReplica::restore(std::span<const float> moments) {
  if (!moments.empty() && moments.size() != moment_floats())
    throw LoopError(LoopError::Cause::tensor, "the state of server.optimizer has " +
                                                  std::to_string(moments.size()) + " floats; expected " +
                                                  std::to_string(moment_floats()) +
                                                  " with this model and configuration");
  optimizer_->state().clear();
  if (moments.empty()) return;
  for (const std::size_t size : moment_sizes_) {
    const auto moment = moments.first(size);
    optimizer_->state().emplace_back(moment.begin(), moment.end());
    moments = moments.subspan(size);
  }
}

std::span<std::byte> LoopReplica::bytes_of(const Tensor& tensor, Data data) const {
  void* const first = require_non_null(data, "the array of tensors")[tensor.index];
  if (first == nullptr && tensor.spec.size > 0)
    throw LoopError(LoopError::Cause::call, "tensor " + tensor.spec.name + " is null");
  return {static_cast<std::byte*>(first), tensor.spec.size * element_bytes(tensor.spec.type)};
}

std::span<float> LoopReplica::anchor_of(const Tensor& tensor) {
  return std::span(anchor_).subspan(tensor.spec.offset - first_anchored_, tensor.spec.size);
}

void LoopReplica::copy_anchor_to_model(Data model) {
  for (const Tensor& tensor : by_change_)
    from_floats(tensor.spec.type, anchor_of(tensor), bytes_of(tensor, model));
}

void LoopReplica::mix_with_anchor(Data model, float own_share) {
  for (const Tensor& tensor : by_change_) {
    const std::span<float> own = std::span(input_).subspan(tensor.spec.offset, tensor.spec.size);
    const std::span<const float> common = anchor_of(tensor);
    const bool is_valid = !to_floats(tensor.spec.type, bytes_of(tensor, model), own);
    for (std::size_t i = 0; i < own.size(); ++i) own[i] = own_share * own[i] + (1 - own_share) * common[i];
    from_floats(tensor.spec.type, is_valid ? own : common, bytes_of(tensor, model));
  }
}

std::size_t LoopReplica::moment_floats() const noexcept {
  return std::accumulate(moment_sizes_.begin(), moment_sizes_.end(), std::size_t{0});
}

}  // namespace gossamer
