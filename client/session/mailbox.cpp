#include "client/session/mailbox.h"

#include <utility>

#include "comms/codec.h"

namespace gossamer {
namespace {

constexpr std::chrono::milliseconds kCancelPollInterval{10};

bool is_show_frame(const Result<Message>& message) {
  return message && message.value().frame.header.type == FrameType::show;
}

}  // namespace

Mailbox::Mailbox(Transport& transport, std::vector<Message> earlier) : transport_(transport) {
  for (Message& message : earlier) queued_.emplace_back(std::move(message));
}

Result<Message> Mailbox::receive(Clock::time_point deadline) {
  if (queued_.empty()) return transport_.receive(deadline);
  Result<Message> first = std::move(queued_.front());
  queued_.pop_front();
  return first;
}

bool Mailbox::is_cancelled(ClientId client, Round round) {
  if (Clock::now() - last_poll_ < kCancelPollInterval) return false;
  last_poll_ = Clock::now();
  for (;;) {
    auto message = transport_.receive(last_poll_);
    if (!message && message.fault().kind == FaultKind::timeout) return false;
    if (is_show_frame(message) && message.value().frame.header.round == kProbeRound) {
      static_cast<void>(transport_.send(0, encode_saved(0, client, kProbeRound)));
      continue;
    }
    if (!message || message.value().frame.header.type != FrameType::cancel) {
      const bool run_is_over = message && message.value().frame.header.type == FrameType::finish;
      // Drops the queue, except for announcements of checkpoints, which still need this process's states.
      if (run_is_over) std::erase_if(queued_, [](const auto& waiting) { return !is_show_frame(waiting); });
      queued_.push_back(std::move(message));
      if (run_is_over) return true;
      continue;
    }
    const FrameHeader& cancel = message.value().frame.header;
    if (cancel.client == client && cancel.round == round) return true;
    // The cancellation is for another client of this process: drop its queued model.
    const auto models = std::erase_if(queued_, [&](const Result<Message>& waiting) {
      if (!waiting) return false;
      const FrameHeader& header = waiting.value().frame.header;
      return header.type == FrameType::model && header.client == cancel.client &&
             header.round == cancel.round;
    });
    if (models == 0) queued_.push_back(std::move(message));  // none was queued: its answer may be delayed
  }
}

}  // namespace gossamer
