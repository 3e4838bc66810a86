#include "client/session/mailbox.h"

#include <utility>

#include "comms/codec.h"

namespace gossamer {
namespace {

constexpr std::chrono::milliseconds kLookInterval{10};

bool is_show(const Result<Message>& message) {
  return message && message.value().frame.header.type == FrameType::show;
}

}  // namespace

Mailbox::Mailbox(Transport& transport, std::vector<Message> earlier) : transport_(transport) {
  for (Message& message : earlier) set_aside_.emplace_back(std::move(message));
}

Result<Message> Mailbox::receive(Clock::time_point deadline) {
  if (set_aside_.empty()) return transport_.receive(deadline);
  Result<Message> first = std::move(set_aside_.front());
  set_aside_.pop_front();
  return first;
}

bool Mailbox::calls_off(ClientId client, Round round) {
  if (Clock::now() - last_look_ < kLookInterval) return false;
  last_look_ = Clock::now();
  for (;;) {
    auto message = transport_.receive(last_look_);
    if (!message && message.fault().kind == FaultKind::timeout) return false;
    if (is_show(message) && message.value().frame.header.round == kProbeRound) {
      static_cast<void>(transport_.send(0, encode_saved(0, client, kProbeRound)));
      continue;
    }
    if (!message || message.value().frame.header.type != FrameType::cancel) {
      const bool run_is_over = message && message.value().frame.header.type == FrameType::finish;
      // A checkpoint that was announced still needs this process's states.
      if (run_is_over) std::erase_if(set_aside_, [](const auto& waiting) { return !is_show(waiting); });
      set_aside_.push_back(std::move(message));
      if (run_is_over) return true;
      continue;
    }
    const FrameHeader& cancel = message.value().frame.header;
    if (cancel.client == client && cancel.round == round) return true;
    // The cancellation is for another client of this process: drop its queued model.
    const auto models = std::erase_if(set_aside_, [&](const Result<Message>& waiting) {
      if (!waiting) return false;
      const FrameHeader& header = waiting.value().frame.header;
      return header.type == FrameType::model && header.client == cancel.client &&
             header.round == cancel.round;
    });
    if (models == 0) set_aside_.push_back(std::move(message));  // none was queued: its answer may be delayed
  }
}

}  // namespace gossamer
