#include "comms/collectives/message_pass.h"

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <string>
#include <utility>

#include "core/metrics/stopwatch.h"

namespace gossamer {

MessagePass::MessagePass(const Routes& routes, MessageHandler& handler, ExchangeBytes& bytes,
                         Stopwatch* stopwatch)
    : routes_(&routes),
      handler_(&handler),
      bytes_(&bytes),
      stopwatch_(stopwatch),
      stages_(routes.stages.size()) {
  begin_stage();
  end_complete_stages();
}

bool MessagePass::has_sent_stage() const noexcept {
  return std::ranges::all_of(outgoing_, &OutgoingMessage::is_sent);
}

void MessagePass::begin_stage() {
  outgoing_.clear();
  receive_ = 0;
  if (are_stages_done()) return;
  const Stopwatch::During compressing(stopwatch_, &TimeSpent::compress_s);
  for (const Send& send : stage().sends) {
    outgoing_.push_back({send.to, handler_->outgoing(stage_, send),
                         handler_->known_bytes(stage_, send.chunk) ? 0 : kMessagePrefixBytes});
  }
}

void MessagePass::end_complete_stages() {
  while (!are_stages_done() && has_received_stage() && has_sent_stage()) {
    ++stage_;
    begin_stage();
  }
}

bool MessagePass::send_some(Link& link) {
  if (are_stages_done()) return false;
  const std::size_t most =
      std::min(link.settings().segment_bytes / sizeof(float), routes_->max_count) * sizeof(float);
  bool any = false;
  for (OutgoingMessage& one : outgoing_) {
    if (one.is_sent()) continue;
    const std::span<const std::byte> segment = next_segment(one, most);
    if (!link.send(one.to, segment, false)) continue;
    one.sent += segment.size();
    bytes_->sent += segment.size();
    any = true;
  }
  end_complete_stages();
  return any;
}

std::span<const std::byte> MessagePass::next_segment(const OutgoingMessage& one, std::size_t most) {
  if (one.sent >= one.prefix) {
    const auto rest = one.message.bytes.subspan(one.sent - one.prefix);
    return rest.first(std::min(most, rest.size()));
  }
  const std::uint64_t length = one.message.size();
  const auto part = one.message.bytes.first(std::min(most - sizeof length, one.message.size()));
  first_segment_.resize(sizeof length + part.size());
  std::memcpy(first_segment_.data(), &length, sizeof length);
  std::ranges::copy(part, first_segment_.data() + sizeof length);
  return first_segment_;
}

Result<bool> MessagePass::receive_some(Link& link) {
  bool any = false;
  for (; !are_stages_done() && !has_received_stage(); any = true) {
    const Receive& receive = stage().receives[receive_];
    const auto of_sender = [&](const Fault& fault) {
      return Fault{FaultKind::malformed, "rank " + std::to_string(receive.from) + ": " + fault.reason,
                   receive.from};
    };
    if (const auto known = handler_->known_bytes(stage_, receive.chunk); known && !message_)
      message_.emplace(*known);
    if (!message_ || arrived_ < message_->size()) {
      const std::span<const std::byte> segment = link.front(receive.from);
      if (segment.empty()) break;
      bytes_->received += segment.size();
      if (const auto appended = append_received_segment(segment); !appended)
        return of_sender(appended.fault());
      link.pop(receive.from);
      continue;
    }
    const Stopwatch::During compressing(stopwatch_, &TimeSpent::compress_s);
    const auto taken = handler_->take(stage_, receive, SharedBytes::of(*std::exchange(message_, {})));
    if (!taken) return of_sender(taken.fault());
    arrived_ = 0;
    ++receive_;
  }
  end_complete_stages();
  return any;
}

Result<std::monostate> MessagePass::append_received_segment(std::span<const std::byte> segment) {
  if (!message_) {
    std::uint64_t length = 0;
    if (segment.size() < sizeof length) return malformed("a segment without a length");
    std::memcpy(&length, segment.data(), sizeof length);
    if (length > handler_->most_bytes())
      return malformed("a message of " + std::to_string(length) + " bytes where at most " +
                       std::to_string(handler_->most_bytes()) + " were expected");
    message_.emplace(static_cast<std::size_t>(length));
    segment = segment.subspan(sizeof length);
  }
  if (segment.size() > message_->size() - arrived_) return malformed("more bytes than it has announced");
  std::ranges::copy(segment, message_->data() + arrived_);
  arrived_ += segment.size();
  return std::monostate{};
}

}  // namespace gossamer
