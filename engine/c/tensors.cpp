#include "engine/c/tensors.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <map>
#include <string_view>
#include <tuple>
#include <utility>

#include "core/checksum.h"
#include "core/errors/failure.h"
#include "core/tensors/narrow_form.h"
#include "core/text/printable.h"

namespace gossamer {
namespace {

// The C enums are cast to TensorType and TensorRole, so their numbers must agree.
static_assert(GOSSAMER_BOOL + 1 == kTensorTypes && GOSSAMER_BF16 == static_cast<int>(TensorType::bf16) &&
              GOSSAMER_F16 == static_cast<int>(TensorType::f16) &&
              GOSSAMER_F64 == static_cast<int>(TensorType::f64) &&
              GOSSAMER_I64 == static_cast<int>(TensorType::i64) &&
              GOSSAMER_U64 == static_cast<int>(TensorType::u64));
static_assert(GOSSAMER_FROZEN == static_cast<int>(TensorRole::frozen) &&
              GOSSAMER_BUFFER == static_cast<int>(TensorRole::buffer));

constexpr std::size_t kHighestRank = 32;
constexpr std::size_t kMostElements = std::size_t{1} << 40U;
constexpr std::size_t kCachedFloats = std::size_t{1} << 14U;
constexpr const char* kInfinityAdvice =
    " (give a constant mask the role frozen, and let an observer see one batch first)";

Coded<CallError> tensor_error(gossamer_status status, std::string_view tensor, const std::string& what) {
  return {{status, "tensor " + std::string(tensor) + ": " + what},
          {FailureCode::tensor, std::string(tensor)}};
}

using gossamer::to_message_text;
std::string to_message_text(TensorType type) { return std::string(name_of(type)); }
std::string to_message_text(TensorRole role) {
  return std::array{"parameter", "frozen", "buffer", "companion"}.at(static_cast<std::size_t>(role));
}

// A loop's tensor whose fields are valid.
struct CheckedTensor {
  TensorSpec spec;
  std::span<std::byte> bytes;
};

CheckedTensor check_tensor(const gossamer_tensor& tensor) {
  TensorSpec spec = declared_tensor(tensor);
  if (spec.size > 0 && tensor.data == nullptr)
    throw tensor_error(GOSSAMER_ERROR_CALL, spec.name, "data is null");
  const std::span bytes(static_cast<std::byte*>(tensor.data), spec.size * element_bytes(spec.type));
  return {std::move(spec), bytes};
}

std::map<std::string, CheckedTensor> index_tensors_by_name(LoopTensors loop, bool with_frozen) {
  std::map<std::string, CheckedTensor> all;
  for (const gossamer_tensor& tensor : loop) {
    if (!with_frozen && tensor.role == GOSSAMER_FROZEN) continue;
    CheckedTensor one = check_tensor(tensor);
    if (!all.emplace(tensor.name, std::move(one)).second)
      throw tensor_error(GOSSAMER_ERROR_TENSOR, tensor.name, "comes twice; expected each name once");
  }
  return all;
}

template <class Property>
void require_equal(const std::string& tensor, const char* property, const Property& here,
                   const Property& there) {
  if (here == there) return;
  throw tensor_error(GOSSAMER_ERROR_TENSOR, tensor,
                     std::string(property) + " " + to_message_text(here) + " here, " +
                         to_message_text(there) + " in the run");
}

// Returns the loop's bytes for each tensor of the run; empty for a frozen one unless `needs_frozen`. Frozen
// tensors that the run does not list are left to frozen_checksum().
std::vector<std::span<std::byte>> match_loop_tensors(RunTensors run, LoopTensors loop, bool needs_frozen) {
  std::map<std::string, CheckedTensor> unmatched = index_tensors_by_name(loop, needs_frozen);
  std::vector<std::span<std::byte>> bytes(run.size());
  const TensorSpec* missing = nullptr;
  for (std::size_t i = 0; i < run.size(); ++i) {
    if (is_extra(run[i])) continue;
    const auto found = unmatched.extract(run[i].name);
    if (!found) {
      if (missing == nullptr && (needs_frozen || run[i].role != TensorRole::frozen)) missing = &run[i];
      continue;
    }
    const TensorSpec& own = found.mapped().spec;
    require_equal(own.name, "shape", own.shape, run[i].shape);
    require_equal(own.name, "type", own.type, run[i].type);
    require_equal(own.name, "role", own.role, run[i].role);
    bytes[i] = found.mapped().bytes;
  }
  std::erase_if(unmatched, [](const auto& one) { return one.second.spec.role == TensorRole::frozen; });
  const std::string wanted = missing == nullptr ? "" : missing->name + " " + to_message_text(missing->shape);
  if (!unmatched.empty())
    throw tensor_error(GOSSAMER_ERROR_TENSOR, unmatched.begin()->first,
                       "not in the run's model" +
                           (missing == nullptr ? "; leave it out, or freeze it" : ", which has " + wanted));
  if (missing != nullptr)
    throw Coded(
        CallError(GOSSAMER_ERROR_TENSOR, "tensor " + wanted + ": is in the run's model, and missing here"),
        {FailureCode::tensor, missing->name});
  return bytes;
}

// Throws CallError if a value is not finite. `advice` is appended to the message for an infinity. `first` is
// the values' offset in their tensor.
void require_finite(const TensorSpec& tensor, std::span<const float> values, std::size_t first,
                    const char* advice = "") {
  if (all_finite(std::as_bytes(values))) return;
  const auto bad = std::ranges::find_if(values, [](float value) { return !std::isfinite(value); });
  const std::size_t element = first + static_cast<std::size_t>(bad - values.begin());
  throw tensor_error(GOSSAMER_ERROR_VALUE, tensor.name,
                     "element " + std::to_string(element) + " is " + (std::isnan(*bad) ? "NaN" : "infinite") +
                         "; expected finite numbers" + (std::isnan(*bad) ? "" : advice));
}

void read_floats(const TensorSpec& tensor, std::span<const std::byte> bytes, std::span<float> values) {
  if (const auto refusal = to_floats(tensor.type, bytes, values))
    throw tensor_error(GOSSAMER_ERROR_VALUE, tensor.name, *refusal);
}

FloatBuffer finite_values(const ParameterLayout& layout, LoopTensors loop, const char* advice) {
  const auto bytes = match_loop_tensors(layout.tensors(), loop, false);
  FloatBuffer values(layout.size());
  for (std::size_t i = 0; i < bytes.size(); ++i) {
    const TensorSpec& tensor = layout.tensors()[i];
    const auto own = std::span(values).subspan(tensor.offset, tensor.size);
    read_floats(tensor, bytes[i], own);
    require_finite(tensor, own, 0, advice);
  }
  return values;
}

FloatBuffer frozen_values(RunTensors run, std::span<const std::span<std::byte>> bytes) {
  FloatBuffer values;
  for (std::size_t i = 0; i < run.size(); ++i) {
    if (run[i].role != TensorRole::frozen) continue;
    values.resize(values.size() + run[i].size);
    read_floats(run[i], bytes[i], std::span(values).last(run[i].size));
  }
  return values;
}

std::vector<TensorSpec> sent_tensors(LoopTensors loop, bool has_extras = false) {
  std::vector<TensorSpec> specs;
  specs.reserve(loop.size());
  for (const gossamer_tensor& tensor : loop) {
    if (tensor.role == GOSSAMER_FROZEN) continue;
    const TensorSpec& spec = specs.emplace_back(declared_tensor(tensor));
    if (spec.name.empty() || printable(spec.name) != spec.name || spec.name == "__metadata__" ||
        is_extra(spec))
      throw tensor_error(GOSSAMER_ERROR_TENSOR, '"' + spec.name + '"',
                         "a model file cannot have this name; expected printable UTF-8");
    if (spec.role == TensorRole::parameter && is_integer(spec.type))
      throw tensor_error(GOSSAMER_ERROR_TENSOR, spec.name,
                         "a parameter of type " + to_message_text(spec.type) +
                             "; expected a floating type, or the role buffer");
  }
  const auto is_trained = [](const TensorSpec& spec) {
    return spec.role == TensorRole::parameter && spec.size > 0;
  };
  if (!has_extras && std::ranges::none_of(specs, is_trained))
    throw CallError(GOSSAMER_ERROR_TENSOR, "the model has nothing to train; expected a parameter");
  std::size_t values = 0;
  for (const TensorSpec& spec : specs) values += spec.size;
  check_model_size(values);
  std::ranges::stable_sort(specs, {}, &TensorSpec::role);
  return specs;
}

}  // namespace

std::string to_message_text(const std::vector<std::int64_t>& shape) {
  std::string text;
  for (const std::int64_t extent : shape) text += (text.empty() ? "" : ", ") + std::to_string(extent);
  return "[" + text + "]";
}

std::vector<gossamer_tensor> c_tensor_views(RunTensors run) {
  std::vector<gossamer_tensor> views;
  views.reserve(run.size());
  for (const TensorSpec& tensor : run) {
    views.push_back({tensor.name.c_str(), static_cast<gossamer_type>(tensor.type),
                     static_cast<gossamer_role>(tensor.role), tensor.shape.size(), tensor.shape.data(),
                     nullptr});
  }
  return views;
}

TensorSpec declared_tensor(const gossamer_tensor& tensor) {
  if (tensor.name == nullptr) throw CallError(GOSSAMER_ERROR_CALL, "a tensor's name is null");
  const auto invalid = [&](const std::string& what) {
    return tensor_error(GOSSAMER_ERROR_CALL, tensor.name, what);
  };
  if (tensor.type < 0 || tensor.type >= kTensorTypes)
    throw invalid("type = " + std::to_string(tensor.type) + "; expected GOSSAMER_F32 to GOSSAMER_BOOL");
  if (tensor.role < 0 || tensor.role > GOSSAMER_BUFFER)
    throw invalid("role = " + std::to_string(tensor.role) +
                  "; expected GOSSAMER_PARAMETER to GOSSAMER_BUFFER");
  if (tensor.rank > kHighestRank)
    throw invalid("rank = " + std::to_string(tensor.rank) + "; expected at most " +
                  std::to_string(kHighestRank));
  if (tensor.rank > 0 && tensor.shape == nullptr) throw invalid("shape is null");
  TensorSpec spec{
      tensor.name, {tensor.shape, tensor.shape + tensor.rank}, 0, 1, static_cast<TensorRole>(tensor.role)};
  spec.type = static_cast<TensorType>(tensor.type);
  for (const std::int64_t extent : spec.shape) {
    if (extent < 0 || __builtin_mul_overflow(spec.size, extent, &spec.size) || spec.size > kMostElements)
      throw invalid("shape " + to_message_text(spec.shape) +
                    "; expected extents from 0 on, and at most 2^40 elements");
  }
  return spec;
}

Parameters declared_model(LoopTensors loop, bool has_extras) {
  auto layout = std::make_shared<const ParameterLayout>(sent_tensors(loop, has_extras));
  FloatBuffer values = finite_values(*layout, loop, kInfinityAdvice);
  return {std::move(layout), std::move(values)};
}

std::vector<TensorSpec> tensors_by_name(LoopTensors loop) {
  std::vector<TensorSpec> specs = sent_tensors(loop);
  std::ranges::sort(specs, {}, [](const TensorSpec& spec) { return std::tie(spec.role, spec.name); });
  return specs;
}

ParameterLayout declared_layout(RunTensors run, LoopTensors loop) {
  return ParameterLayout({run.begin(), run.end()}, frozen_values(run, match_loop_tensors(run, loop, true)));
}

std::string frozen_checksum(LoopTensors loop, bool with_unused) {
  std::string listing;
  std::size_t count = 0;
  for (const auto& [name, tensor] : index_tensors_by_name(loop, true)) {
    // PEFT keeps an unused copy of each module that it replaces. A new head's is random in each process.
    if (tensor.spec.role != TensorRole::frozen || (!with_unused && name.contains(".original_module.")))
      continue;
    ++count;
    listing += name + ' ' + to_message_text(tensor.spec.shape) + ' ' + to_message_text(tensor.spec.type) +
               ' ' + std::to_string(checksum_of(tensor.bytes)) + '\n';
  }
  return count == 0 ? "" : std::to_string(count) + ':' + std::to_string(checksum_of(listing));
}

std::string check_frozen_checksum(const std::string& theirs, LoopTensors loop) {
  std::string checksum = frozen_checksum(loop);
  if (theirs.empty() || theirs == checksum) return checksum;
  const std::string whole = frozen_checksum(loop, /*with_unused=*/true);
  if (whole.empty() || theirs == whole) return whole;
  throw CallError(GOSSAMER_ERROR_TENSOR,
                  "the frozen tensors have other values, names or types here than in the run (" +
                      std::string(kFrozenChecksumKey) + " = " + checksum + " here, " + theirs +
                      " there); load the same weights everywhere");
}

std::vector<std::span<std::byte>> loop_tensor_memory(RunTensors run, LoopTensors loop) {
  return match_loop_tensors(run, loop, false);
}

FloatBuffer flatten_loop_tensors(const ParameterLayout& layout, LoopTensors loop) {
  return finite_values(layout, loop, "");
}

void load_model(RunTensors run, std::span<const float> model, LoopTensors loop) {
  const auto bytes = match_loop_tensors(run, loop, false);
  for (std::size_t i = 0; i < run.size(); ++i) {
    if (is_exchanged(run[i])) from_floats(run[i].type, model.subspan(run[i].offset, run[i].size), bytes[i]);
  }
}

FloatBuffer loop_minus_model(RunTensors run, std::span<const float> model, LoopTensors loop) {
  const auto bytes = match_loop_tensors(run, loop, false);
  FloatBuffer difference(model.size());
  for (std::size_t i = 0; i < run.size(); ++i) {
    const TensorSpec& tensor = run[i];
    if (!is_exchanged(tensor)) {
      std::ranges::fill(std::span(difference).subspan(tensor.offset, tensor.size), 0.0F);
      continue;
    }
    // Work in pieces that fit the cache, so that a large model passes through memory once.
    const std::size_t width = element_bytes(tensor.type);
    for (std::size_t first = 0; first < tensor.size; first += kCachedFloats) {
      const std::size_t count = std::min(kCachedFloats, tensor.size - first);
      const auto elements = bytes[i].subspan(first * width, count * width);
      const auto values = std::span(difference).subspan(tensor.offset + first, count);
      if (tensor.type == TensorType::f64 || is_integer(tensor.type))
        read_floats(tensor, elements, values);  // refuses values that float32 cannot hold
      difference_from_model(tensor, elements, model.subspan(tensor.offset + first, count), values);
      require_finite(tensor, values, first);
    }
  }
  return difference;
}

}  // namespace gossamer
