#pragma once

#include <array>
#include <chrono>
#include <deque>
#include <functional>
#include <optional>

#include "pipeline/messages.h"

namespace gossamer {

// A node's messages, and its clock. In virtual time the clock moves by pass(), and to the arrival of each
// message that is taken, so no result depends on the order in which nodes run.
class StageInbox {
 public:
  using Send = std::function<void(Node to, StageMessage message)>;
  StageInbox(const PipelinePlan& run, Node node, bool is_virtual, Send send);

  // Throws RunError for a message that this node does not expect.
  void deliver(StageMessage message);
  bool has(Subject subject) const { return !queue_of(subject).empty(); }
  // The oldest message of that subject, which has() one.
  StageMessage take(Subject subject);
  // The oldest control message or input of a prediction.
  std::optional<StageMessage> take_command();
  // Sets `from` and `sent`.
  void send(Node to, StageMessage message);

  Seconds now() const;
  void pass(Seconds modelled) noexcept { virtual_now_ += modelled; }

  const PipelinePlan plan;
  const Node self;

 private:
  // Commands keep their order, so they share a queue.
  static std::size_t place_of(Subject subject) noexcept {
    const bool is_command =
        subject <= Subject::train || subject == Subject::tokens || subject == Subject::features;
    return is_command ? 0 : static_cast<std::size_t>(subject);
  }
  const std::deque<StageMessage>& queue_of(Subject subject) const { return queues_[place_of(subject)]; }

  bool is_virtual_;
  Send send_;
  Seconds virtual_now_ = 0;
  std::chrono::steady_clock::time_point start_ = std::chrono::steady_clock::now();
  std::array<std::deque<StageMessage>, kSubjects> queues_;
};

}  // namespace gossamer
