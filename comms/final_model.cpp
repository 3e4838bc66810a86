#include "comms/final_model.h"

#include <utility>

#include "comms/codec.h"
#include "comms/peer_codec.h"

namespace gossamer {
namespace {

// The `sequence` of a server's `state`.
constexpr std::uint64_t kFinalWithEpsilon = 1, kFirstLayers = 2;

}  // namespace

Frame encode_final_model(std::uint64_t run_id, const FinalModel& model) {
  Frame frame = encode_state(run_id, 0, model.version, model.values);
  frame.header.sequence = model.epsilon ? kFinalWithEpsilon : 0;
  frame.header.weight = model.epsilon.value_or(0);
  frame.header.train_loss = model.epsilon_outsiders.value_or(0);
  return frame;
}

Result<FinalModel> decode_final_model(const Frame& frame, std::size_t floats) {
  FloatBuffer values(floats);
  if (const auto read = read_floats(frame, values); !read) return read.fault();
  FinalModel model{SharedFloats::of(std::move(values)), frame.header.round};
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
  // A run that a signal has stopped is going to be resumed.
  if (type == FrameType::finish && !is_failure(frame) && decode_text(frame).value_or("") != "signal") {
    if (finished_.empty()) final_frame_ = final_model_();
    if (finished_.insert(to).second) before = final_frame_;
  }
  if (before) {
    before->header.client = frame.header.client;
    static_cast<void>(forward(to, *before));  // the next one fails alike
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
