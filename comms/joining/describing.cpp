#include "comms/joining/describing.h"

#include <map>
#include <string>
#include <utility>

#include "comms/joining/handshake.h"
#include "comms/messages/final_model.h"
#include "comms/security/flood_guard.h"
#include "comms/security/throttled_warning.h"
#include "core/error.h"
#include "core/logging.h"

namespace gossamer {
namespace {

class DescribingTransport final : public ForwardingTransport {
 public:
  DescribingTransport(std::unique_ptr<Transport> listener, Frame description)
      : ForwardingTransport(*listener),
        listener_(std::move(listener)),
        description_(std::move(description)) {}

  Result<Message> receive(Clock::time_point deadline) override {
    for (;;) {
      Result<Message> message = ForwardingTransport::receive(deadline);
      if (!message && message.fault().kind == FaultKind::disconnected) {
        answered_.erase(message.fault().peer);
        flood_.forget(message.fault().peer);
      }
      if (!message || !is_description_request(message.value().frame)) return message;
      send_description(message.value());
      if (Clock::now() >= deadline) return Fault{FaultKind::timeout, "no frame"};
    }
  }

 private:
  static bool is_description_request(const Frame& frame) {
    if (frame.header.type != FrameType::hello) return false;
    const Result<Hello> hello = decode_hello(frame);
    return hello && hello.value() == kDescriptionQuestion;
  }

  void send_description(const Message& question) {
    if (!flood_.admits_other(question.from, question.frame.payload.size(), question.arrived)) {
      floods_.warn(std::string("ended a connection: ") + FloodGuard::kReason);
      disconnect(question.from);
      return;
    }
    // Skip repeats in quick succession: a client that started before its server has queued one per second.
    const Clock::time_point now = Clock::now();
    const auto [last, is_first] = answered_.try_emplace(question.from, now);
    if (!is_first && now - last->second < std::chrono::milliseconds(Handshake::kHelloInterval) / 2) return;
    last->second = now;
    static_cast<void>(send(question.from, description_));
  }

  Result<std::monostate> send_frame(Rank to, const Frame& frame) override {
    if (frame.header.type == FrameType::finish) description_.header.sequence = kRunIsOver;
    return forward(to, frame);
  }

  std::unique_ptr<Transport> listener_;
  Frame description_;
  std::map<Rank, Clock::time_point> answered_;
  FloodGuard flood_;
  ThrottledWarning floods_;
};

}  // namespace

std::unique_ptr<Transport> describing(std::unique_ptr<Transport> listener,
                                      const RunDescription& description) {
  Frame frame = encode_description(description);
  if (frame.payload.size() <= kMostDescriptionBytes)
    return std::make_unique<DescribingTransport>(std::move(listener), std::move(frame));
  log_warning("the run's description has more than " + std::to_string(kMostDescriptionBytes) +
              " bytes and is not sent; start the clients with the server's configuration");
  return listener;
}

std::optional<RunDescription> ask_for_description(Transport& server, const DescriptionRequest& request) {
  using Clock = Transport::Clock;
  constexpr std::chrono::milliseconds kBetweenLooks{50};  // between checks for a request to stop
  const std::string name = "the server at " + server.endpoint();
  Handshake handshake({request.client}, request.patience, Clock::now());
  while (!request.stop_requested()) {
    const Clock::time_point now = Clock::now();
    if (handshake.is_out_of_patience(now, server.last_heard()))
      throw RunError(handshake.silence(name) + "; gossamer check tests each step");
    for (const Handshake::Greeting& due : handshake.due(now))
      static_cast<void>(server.send(due.to, due.frame(kDescriptionQuestion)));
    const Result<Message> message = server.receive(now + kBetweenLooks);
    if (!message) {
      handshake.hear(message, Clock::now());
      continue;
    }
    const Frame& frame = message.value().frame;
    if (frame.header.type == FrameType::refuse) {
      if (code_in(frame) == FailureCode::no_description) break;
      throw ConfigError("refused by the server: " + decode_text(frame).value_or("no reason"));
    }
    if (frame.header.type != FrameType::description) continue;
    handshake.renew_patience(Clock::now());
    if (request.skips_ended_run && frame.header.sequence == kRunIsOver) continue;
    Result<RunDescription> description = decode_description(frame);
    if (!description) throw RunError(name + " has sent a " + description.fault().reason);
    return std::move(description).value();
  }
  return std::nullopt;
}

}  // namespace gossamer
