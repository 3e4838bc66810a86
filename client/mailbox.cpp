#include "client/mailbox.h"

#include <utility>

namespace gossamer {
namespace {

constexpr std::chrono::milliseconds kLookInterval{10};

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
    if (!message || message.value().frame.header.type != FrameType::cancel) {
      const bool run_is_over = message && message.value().frame.header.type == FrameType::finish;
      if (run_is_over) set_aside_.clear();
      set_aside_.push_back(std::move(message));
      if (run_is_over) return true;
      continue;
    }
    const FrameHeader& cancel = message.value().frame.header;
    if (cancel.client == client && cancel.round == round) return true;
    // It concerns another client of this process, whose work has not begun.
    std::erase_if(set_aside_, [&](const Result<Message>& waiting) {
      if (!waiting) return false;
      const FrameHeader& header = waiting.value().frame.header;
      return header.type == FrameType::model && header.client == cancel.client &&
             header.round == cancel.round;
    });
  }
}

}  // namespace gossamer
