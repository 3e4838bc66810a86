#include "core/tensors/narrow_form.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "core/byte_source.h"
#include "core/checksum.h"
#include "core/settings/course.h"
#include "core/settings/run_kind.h"
#include "core/settings/strategy_rules.h"
#include "core/settings/sync_kind.h"

namespace gossamer {
namespace {

bool is_setting_at_most_one(const Options& options, const char* key) {
  return options.schema().find(key) == nullptr || options.integer(key) <= 1;
}

bool is_16_bits(TensorType type) { return type == TensorType::bf16 || type == TensorType::f16; }

}  // namespace

TensorType narrow_type(const TensorSpec& tensor) noexcept {
  return is_16_bits(tensor.type) && tensor.role != TensorRole::buffer ? tensor.type : TensorType::f32;
}

void difference_from_model(const TensorSpec& tensor, std::span<const std::byte> elements,
                           std::span<const float> model, std::span<float> difference) {
  if (!is_16_bits(tensor.type) || tensor.role != TensorRole::buffer)
    return subtract_rounded(tensor.type, elements, model, difference);
  FloatBuffer values(difference.size());
  static_cast<void>(to_floats(tensor.type, elements, values));
  std::ranges::transform(values, model, difference.begin(), std::minus());
}

// Aggregators and pipeline stages need all bits, and a secure sum tells models apart by their lowest bits.
bool has_narrow_models(const Options& options, std::span<const TensorSpec> tensors) {
  const auto has_16_bits = [](const TensorSpec& tensor) {
    return tensor.size > 0 && narrow_type(tensor) != TensorType::f32;
  };
  return std::ranges::any_of(tensors, has_16_bits) && std::ranges::all_of(tensors, &TensorSpec::travels) &&
         has_parameter_server(options) && is_setting_at_most_one(options, "pipeline.stages") &&
         setting_text_or(options, "compression.down", "none") == "none" && !has_secure_aggregation(options) &&
         setting_text_or(options, "pruning.method", "none") == "none" && !strategy_has(options, "extra");
}

bool has_narrow_updates(const Options& options, std::span<const TensorSpec> tensors) {
  return has_narrow_models(options, tensors) && !has_update_compressor(options) && !is_private_run(options) &&
         (options.schema().find("sync.mode") == nullptr || in_lockstep(options)) &&
         is_setting_at_most_one(options, "server.shards") && !has_replaced_compressor(options) &&
         setting_text_or(options, "attack.name", "none") == "none";
}

class NarrowForm::Rounded final : public ByteSource {
 public:
  Rounded(NarrowForm form, SharedFloats model) : form_(std::move(form)), model_(std::move(model)) {}

  std::size_t size() const noexcept override { return form_.bytes(); }
  void read(std::size_t offset, std::span<std::byte> into) const override {
    form_.write(model_.values, offset, into);
  }
  std::uint64_t checksum() const override {
    RunningScan seen;
    for_each_piece({nullptr, {}, false, this}, [&](std::span<const std::byte> piece) { seen.add(piece); });
    return seen.result().checksum;
  }

 private:
  NarrowForm form_;
  SharedFloats model_;
};

NarrowForm::NarrowForm(std::span<const TensorSpec> tensors) {
  for (const TensorSpec& tensor : tensors) {
    const TensorType type = narrow_type(tensor);
    if (runs_.empty() || runs_.back().type != type) runs_.push_back({type, floats_, 0, bytes_});
    runs_.back().size += tensor.size;
    floats_ += tensor.size;
    bytes_ += tensor.size * element_bytes(type);
  }
}

SharedBytes NarrowForm::of(SharedFloats model) const {
  constexpr std::size_t kMostInMemory = std::size_t{4} << 20U;
  if (model.owner && bytes_ > kMostInMemory)
    return bytes_backed_by(std::make_shared<const Rounded>(*this, std::move(model)), false);
  ByteBuffer bytes(bytes_);
  write(model.values, 0, bytes);
  return SharedBytes::of(std::move(bytes));
}

// Writes the encoded bytes from `offset` on. The offset and the length are even, but may split a float32.
void NarrowForm::write(std::span<const float> model, std::size_t offset, std::span<std::byte> into) const {
  for (auto next = std::ranges::upper_bound(runs_, offset, {}, &TypedRun::offset) - 1; !into.empty();
       ++next) {
    const auto values = model.subspan(next->begin, next->size);
    const std::size_t first = offset - next->offset;
    const auto part = into.first(std::min(into.size(), next->size * element_bytes(next->type) - first));
    if (next->type == TensorType::f32) {
      std::ranges::copy(std::as_bytes(values).subspan(first, part.size()), part.begin());
    } else {
      from_floats(next->type, values.subspan(first / 2, part.size() / 2), part);
    }
    offset += part.size();
    into = into.subspan(part.size());
  }
}

// Calls use(type, elements, index of the first element, count) for each part of the range.
template <class Use>
void NarrowForm::for_each_part(const SharedBytes& payload, std::size_t begin, std::size_t size,
                               const Use& use) const {
  ByteBuffer room;
  for (const std::size_t end = begin + size; begin < end;) {
    const TypedRun& own = *(std::ranges::upper_bound(runs_, begin, {}, &TypedRun::begin) - 1);
    const std::size_t width = element_bytes(own.type), first = begin - own.begin;
    const std::size_t count = std::min({end - begin, own.size - first, kPieceBytes / sizeof(float)});
    use(own.type, view_bytes(payload, own.offset + first * width, count * width, room), begin, count);
    begin += count;
  }
}

bool NarrowForm::are_values_within(const SharedBytes& payload, Magnitude bound) const {
  if (payload.size() != bytes_) return false;
  bool all = true;
  for_each_part(payload, 0, floats_, [&](TensorType type, auto elements, std::size_t, std::size_t) {
    all = all && are_elements_within(type == TensorType::f32 ? Magnitude::finite : bound, type, elements);
  });
  return all;
}

void NarrowForm::read_model(const SharedBytes& payload, std::size_t begin, std::span<float> values) const {
  for_each_part(payload, begin, values.size(),
                [&](TensorType type, auto elements, std::size_t first, std::size_t count) {
                  static_cast<void>(to_floats(type, elements, values.subspan(first - begin, count)));
                });
}

void NarrowForm::read_update(const SharedBytes& payload, std::span<const float> model, std::size_t begin,
                             std::span<float> values) const {
  for_each_part(payload, begin, values.size(),
                [&](TensorType type, auto elements, std::size_t first, std::size_t count) {
                  const auto part = values.subspan(first - begin, count);
                  if (type == TensorType::f32) {
                    std::ranges::copy(elements, std::as_writable_bytes(part).begin());
                  } else {
                    subtract_rounded(type, elements, model.subspan(first, count), part);
                  }
                });
}

}  // namespace gossamer
