#include "pipeline/stage_inbox.h"

#include <algorithm>
#include <utility>

namespace gossamer {

StageInbox::StageInbox(const PipelinePlan& run, Node node, bool is_virtual, Send send)
    : plan(run), self(node), is_virtual_(is_virtual), send_(std::move(send)) {}

void StageInbox::deliver(StageMessage message) {
  constexpr std::size_t kMostWaiting = 1 << 16;
  if (!is_expected_by_node(plan, message, self))
    reject_message(plan, message, "a message that is not for " + plan.name_of(self));
  std::deque<StageMessage>& queue = queues_[queue_index(message.subject)];
  if (queue.size() >= kMostWaiting) reject_message(plan, message, "far more messages than the schedule has");
  queue.push_back(std::move(message));
}

StageMessage StageInbox::take(Subject subject) {
  std::deque<StageMessage>& queue = queues_[queue_index(subject)];
  StageMessage message = std::move(queue.front());
  queue.pop_front();
  virtual_now_ = std::max(virtual_now_, message.arrives);
  return message;
}

std::optional<StageMessage> StageInbox::take_command() {
  if (!has(Subject::train)) return std::nullopt;
  StageMessage message = take(Subject::train);
  // This may set the clock back: a resumed run repeats work that began before its checkpoint.
  if (message.subject == Subject::train) virtual_now_ = message.arrives;
  return message;
}

void StageInbox::send(Node to, StageMessage message) {
  message.from = self;
  message.sent = virtual_now_;
  send_(to, std::move(message));
}

Seconds StageInbox::now() const {
  if (is_virtual_) return virtual_now_;
  return std::chrono::duration<double>(std::chrono::steady_clock::now() - start_).count();
}

}  // namespace gossamer
