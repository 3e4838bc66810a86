#include "engine/c/update_parts.h"

#include <algorithm>
#include <cstring>
#include <map>

#include "compression/partial_update.h"
#include "core/checksum.h"
#include "core/notes/partial_note.h"
#include "engine/rules/features.h"

namespace gossamer {
namespace {

using TensorsWithBytes = std::vector<std::pair<const TensorSpec*, std::span<const std::byte>>>;

// Pairs the loop's masks, or its extras, with the run's tensors.
TensorsWithBytes match_given_tensors(RunTensors run, LoopTensors given, bool are_extras) {
  TensorsWithBytes parts;
  if (given.empty()) return parts;
  std::map<std::string_view, const TensorSpec*> unmatched;
  for (const TensorSpec& tensor : run) {
    if (are_extras ? is_extra(tensor) : is_exchanged(tensor))
      unmatched[std::string_view(tensor.name).substr(are_extras ? kExtraPrefix.size() : 0)] = &tensor;
  }
  for (const gossamer_tensor& tensor : given) {
    const TensorSpec spec = declared_tensor(tensor);
    const auto fault = [&](const std::string& what) {
      return CallError(GOSSAMER_ERROR_TENSOR, (are_extras ? "extra " : "mask ") + spec.name + ": " + what);
    };
    const auto found = unmatched.extract(spec.name);
    if (!found)
      throw fault(are_extras ? "the server's strategy does not list it in its `extra`"
                             : "the run sends no tensor of this name");
    if (spec.shape != found.mapped()->shape)
      throw fault("shape " + to_message_text(spec.shape) + " here, " +
                  to_message_text(found.mapped()->shape) + " in the run");
    if (spec.type != (are_extras ? TensorType::f32 : TensorType::boolean))
      throw fault(are_extras ? "expected float32" : "expected bool");
    parts.emplace_back(found.mapped(), checked_span(static_cast<const std::byte*>(tensor.data),
                                                    spec.size * element_bytes(spec.type), "data"));
  }
  return parts;
}

TensorsWithBytes extras_of(RunTensors run, LoopTensors given) {
  TensorsWithBytes extras = match_given_tensors(run, given, true);
  for (const TensorSpec& tensor : run) {
    if (!is_extra(tensor)) continue;
    const std::string subject = "extra " + tensor.name.substr(kExtraPrefix.size());
    const auto found = std::ranges::find(extras, &tensor, &TensorsWithBytes::value_type::first);
    if (found == extras.end())
      throw CallError(GOSSAMER_ERROR_TENSOR,
                      subject + ": the server's strategy expects it, and it is missing here");
    if (!all_finite(found->second))
      throw CallError(GOSSAMER_ERROR_VALUE, subject + ": has NaN or an infinity; expected finite numbers");
  }
  return extras;
}

// Returns the mask of the values to send, or nothing if the loop has given no masks.
std::optional<Mask> mask_of_sent_values(const Options& options, RunTensors run, LoopTensors given) {
  if (given.empty()) return std::nullopt;
  check_feature(options, "partial_update");
  if (strategy_has(options, "aggregate")) check_feature(options, "aggregated_partial_update");
  Mask::Flags flags(run.back().offset + run.back().size, 1);
  for (const TensorSpec& tensor : run) {
    if (!tensor.travels()) std::ranges::fill(std::span(flags).subspan(tensor.offset, tensor.size), 0);
  }
  for (const auto& [tensor, bytes] : match_given_tensors(run, given, false)) {
    std::ranges::transform(bytes, flags.data() + tensor->offset,
                           [](std::byte flag) { return static_cast<std::uint8_t>(flag != std::byte{0}); });
  }
  Mask sent(std::move(flags));
  if (sent.kept() == 0) throw wrong_call_error("the masks leave no value to send; skip the round instead");
  return sent;
}

double checked_update_weight(const Options& options, double weight) {
  if (weight == 0) return 0;
  check_feature(options, "own_weight");
  // The range is limited, since the aggregation multiplies by the weight in float32.
  if (std::isnan(weight) || weight < 1e-20 || weight > 0x1p32)
    throw CallError(GOSSAMER_ERROR_VALUE, "weight = " + shortest(weight) + "; expected 1e-20 to 2^32");
  return weight;
}

}  // namespace

UpdateParts::UpdateParts(const Options& options, RunTensors run, const gossamer_result& result)
    : run_(run),
      weight_(checked_update_weight(options, result.weight)),
      extras_(extras_of(run, checked_span(result.extras, result.extra_count, "result.extras"))),
      sent_(
          mask_of_sent_values(options, run, checked_span(result.masks, result.mask_count, "result.masks"))) {}

void UpdateParts::add_to(Update& update) const {
  if (weight_ > 0) update.info.weight = weight_;
  for (const auto& [tensor, bytes] : extras_)
    std::memcpy(update.values.data() + tensor->offset, bytes.data(), bytes.size());
  if (!sent_) return;
  update.info.notes.set(PartialNote{sent_->kept()});
  update.narrow = encode_partial_update(ParameterLayout({run_.begin(), run_.end()}), update.values, *sent_);
  update.values = FloatBuffer();
}

}  // namespace gossamer
