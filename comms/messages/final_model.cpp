#include "comms/messages/final_model.h"

#include <algorithm>
#include <bit>
#include <iterator>
#include <utility>

#include "comms/codec.h"
#include "comms/peer_codec.h"
#include "core/checksum.h"
#include "core/tensors/mask.h"
#include "core/tensors/narrow_form.h"

namespace gossamer {
namespace {

// The values of `sequence` in a server's `state` frame.
constexpr std::uint64_t kFinalWithEpsilon = 1, kFirstLayers = 2;

Result<std::monostate> read_pruned_floats(const Frame& frame, std::span<float> values) {
  const std::span<const std::byte> bytes = frame.payload.bytes;
  const std::size_t bit_bytes = (values.size() + 7) / 8;
  if (frame.header.elements != values.size() || bytes.size() < bit_bytes) return read_floats(frame, values);
  Mask::Flags flags(values.size());
  for (std::size_t i = 0; i < flags.size(); ++i)
    flags[i] = std::to_integer<std::uint8_t>((bytes[i / 8] >> (i % 8)) & std::byte{1});
  const Mask mask(std::move(flags));
  const auto floats = bytes.subspan(bit_bytes);
  if (floats.size() != mask.kept() * sizeof(float) || !all_finite(floats))
    return malformed("a pruned model whose values do not fit their places, or are not finite");
  FloatBuffer kept(mask.kept());
  std::ranges::copy(floats, std::as_writable_bytes(std::span(kept)).begin());
  mask.unpack(kept, values);
  return std::monostate{};
}

}  // namespace

Frame encode_final_model(std::uint64_t run_id, const FinalModel& model) {
  Frame frame = encode_state(run_id, 0, model.version, model.values);
  frame.header.sequence = model.epsilon ? kFinalWithEpsilon : 0;
  frame.header.weight = model.epsilon.value_or(0);
  frame.header.train_loss = model.epsilon_outsiders.value_or(0);
  return frame;
}

Frame encode_pruned_final_model(std::uint64_t run_id, const FinalModel& model) {
  const Frame dense = encode_final_model(run_id, model);
  const std::span<const float> values = model.values.values;
  ByteBuffer payload((values.size() + 7) / 8, std::byte{0});
  for (std::size_t i = 0; i < values.size(); ++i) {
    if (std::bit_cast<std::uint32_t>(values[i]) == 0) continue;
    payload[i / 8] |= std::byte{1} << (i % 8);
    std::ranges::copy(std::as_bytes(values.subspan(i, 1)), std::back_inserter(payload));
  }
  return payload.size() < dense.payload.size() ? make_frame(dense.header, SharedBytes::of(std::move(payload)))
                                               : dense;
}

Frame encode_narrow_final_model(std::uint64_t run_id, const FinalModel& model, const NarrowForm& form) {
  return make_frame(encode_final_model(run_id, model).header, form.of(model.values));
}

Result<FinalModel> decode_final_model(const Frame& frame, std::size_t floats) {
  const SharedBytes& payload = frame.payload;
  FinalModel model{{}, frame.header.round};
  if (payload.owner && payload.finite && frame.header.elements == floats &&
      payload.size() == floats * sizeof(float) &&
      reinterpret_cast<std::uintptr_t>(payload.bytes.data()) % alignof(float) == 0) {
    model.values = {payload.owner, {reinterpret_cast<const float*>(payload.bytes.data()), floats}};
  } else {
    FloatBuffer values(floats);
    const bool is_pruned = payload.size() < floats * sizeof(float);
    if (const auto read = is_pruned ? read_pruned_floats(frame, values) : read_floats(frame, values); !read)
      return read.fault();
    model.values = SharedFloats::of(std::move(values));
  }
  if (frame.header.sequence == kFinalWithEpsilon) model.epsilon = frame.header.weight;
  if (frame.header.train_loss > 0) model.epsilon_outsiders = frame.header.train_loss;
  return model;
}

Frame encode_first_layers(std::uint64_t run_id, const SharedFloats& values) {
  Frame frame = encode_state(run_id, 0, 0, values);
  frame.header.sequence = kFirstLayers;
  return frame;
}

bool is_first_layers(const FrameHeader& header) noexcept {
  return header.type == FrameType::state && header.sequence == kFirstLayers;
}

Result<Message> ForwardingTransport::receive(Clock::time_point deadline) {
  Result<Message> message = inner_.receive(deadline);
  // Count the inner transport's own traffic too: the control bytes that it has counted beyond ours.
  const std::uint64_t sent = inner_.traffic().control_bytes, counted = traffic().control_bytes;
  if (sent > counted) count_control(sent - counted);
  return message;
}

ModelOutbox::ModelOutbox(Transport& inner, Source first_layers, Source final_model)
    : ForwardingTransport(inner),
      first_layers_(std::move(first_layers)),
      final_model_(std::move(final_model)) {}

Result<std::monostate> ModelOutbox::send_frame(Rank to, const Frame& frame) {
  const FrameType type = frame.header.type;
  std::optional<Frame> before;
  if (type == FrameType::welcome) welcomed_.insert(to);
  if (type == FrameType::model && welcomed_.erase(to) > 0) before = first_layers_();
  // A run that a signal has stopped will be resumed, so its model is not final.
  if (type == FrameType::finish && !is_failure(frame) && decode_text(frame).value_or("") != "signal") {
    if (finished_.empty()) final_frame_ = final_model_();
    if (finished_.insert(to).second) before = final_frame_;
  }
  if (before) {
    before->header.client = frame.header.client;
    static_cast<void>(forward(to, *before));  // the next send reports any failure
  }
  return forward(to, frame);
}

Result<Message> ModelInbox::receive(Clock::time_point deadline) {
  Result<Message> message = ForwardingTransport::receive(deadline);
  if (message) note(message.value());
  return message;
}

void ModelInbox::note(const Message& message) {
  if (message.from != 0 || message.frame.header.type != FrameType::state) return;
  (is_first_layers(message.frame.header) ? first_layers_ : final_model_) = message.frame;
}

}  // namespace gossamer
