#pragma once

#include <array>
#include <chrono>
#include <deque>
#include <functional>
#include <optional>

#include "pipeline/messages.h"

namespace gossamer {

// A node's message queues and its clock. In virtual time the clock advances by advance_clock(), and to the
// arrival of each message that is taken, so no result depends on the order in which nodes run.
class StageInbox {
 public:
  using Send = std::function<void(Node to, StageMessage message)>;
  StageInbox(const PipelinePlan& run, Node node, bool is_virtual, Send send);

  // Queues a message. Throws RunError if this node does not expect it.
  void deliver(StageMessage message);
  bool has(Subject subject) const { return !queue_of(subject).empty(); }
  // Removes and returns the oldest message of this subject. Requires has(subject).
  StageMessage take(Subject subject);
  // Removes and returns the oldest control message or input of a prediction, if there is one.
  std::optional<StageMessage> take_command();
  // Sends a message, after setting its `from` and `sent`.
  void send(Node to, StageMessage message);

  Seconds now() const;
  void advance_clock(Seconds modelled) noexcept { virtual_now_ += modelled; }

  const PipelinePlan plan;
  const Node self;

 private:
  // Returns the index of a subject's queue. All commands share one, so that they keep their order.
  static std::size_t queue_index(Subject subject) noexcept {
    const bool is_command =
        subject <= Subject::train || subject == Subject::tokens || subject == Subject::features;
    return is_command ? 0 : static_cast<std::size_t>(subject);
  }
  const std::deque<StageMessage>& queue_of(Subject subject) const { return queues_[queue_index(subject)]; }

  bool is_virtual_;
  Send send_;
  Seconds virtual_now_ = 0;
  std::chrono::steady_clock::time_point start_ = std::chrono::steady_clock::now();
  std::array<std::deque<StageMessage>, kSubjects> queues_;
};

}  // namespace gossamer
