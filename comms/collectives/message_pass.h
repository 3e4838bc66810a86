#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <variant>
#include <vector>

#include "comms/collectives/message_exchange.h"

namespace gossamer {

// One running collective of messages, advanced stage by stage and in segments. Sends and receives advance
// separately, so that a link can begin the next collective in one direction while it ends this one.
class MessagePass {
 public:
  // Begins the first stage. The references must outlive this object. Adds the traffic to `bytes`, and counts
  // the handler's work as compressing on the stopwatch, if there is one.
  MessagePass(const Routes& routes, MessageHandler& handler, ExchangeBytes& bytes, Stopwatch* stopwatch);

  bool sent() const noexcept { return are_stages_done() || (is_last_stage() && has_sent_stage()); }
  bool received() const noexcept { return are_stages_done() || (is_last_stage() && has_received_stage()); }
  // Send a segment to each receiver with room, or receive some. Both return whether they made progress.
  bool send_some(Link& link);
  Result<bool> receive_some(Link& link);
  // Returns the rank whose message comes next, or -1.
  Rank awaited() const noexcept {
    return are_stages_done() || has_received_stage() ? -1 : stage().receives[receive_].from;
  }

 private:
  struct OutgoingMessage {
    Rank to = 0;
    SharedBytes message;
    std::size_t prefix = 0;
    std::size_t sent = 0;  // bytes sent so far, including the prefix

    bool is_sent() const noexcept { return sent == prefix + message.size(); }
  };

  bool are_stages_done() const noexcept { return stage_ == stages_; }
  bool is_last_stage() const noexcept { return stage_ + 1 == stages_; }
  const Stage& stage() const noexcept { return routes_->stages[stage_]; }
  bool has_sent_stage() const noexcept;
  bool has_received_stage() const noexcept { return receive_ == stage().receives.size(); }
  void begin_stage();
  void end_complete_stages();
  std::span<const std::byte> next_segment(const OutgoingMessage& one, std::size_t most);
  Result<std::monostate> append_received_segment(std::span<const std::byte> segment);

  const Routes* routes_;
  MessageHandler* handler_;
  ExchangeBytes* bytes_;
  Stopwatch* stopwatch_;
  std::size_t stages_, stage_ = 0;
  std::vector<OutgoingMessage> outgoing_;  // this stage's outgoing messages
  ByteBuffer first_segment_;               // a prefix, and the beginning of its message
  std::size_t receive_ = 0;                // the index of the awaited receive in this stage
  std::optional<ByteBuffer> message_;      // the awaited message, once its length is known
  std::size_t arrived_ = 0;                // bytes in message_
};

}  // namespace gossamer
