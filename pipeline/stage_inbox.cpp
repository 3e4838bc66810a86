#include "pipeline/stage_inbox.h"

#include <algorithm>
#include <utility>

namespace gossamer {

StagePost::StagePost(const PipelinePlan& run, Node node, bool is_virtual, Send send)
    : plan(run), self(node), is_virtual_(is_virtual), send_(std::move(send)) {}

void StagePost::deliver(Letter letter) {
  constexpr std::size_t kMostWaiting = 1 << 16;
  if (!is_expected(plan, letter, self))
    reject(plan, letter, "a message that is not for " + plan.name_of(self));
  std::deque<Letter>& queue = queues_[place_of(letter.subject)];
  if (queue.size() >= kMostWaiting) reject(plan, letter, "far more messages than the schedule has");
  queue.push_back(std::move(letter));
}

Letter StagePost::take(Subject subject) {
  std::deque<Letter>& queue = queues_[place_of(subject)];
  Letter letter = std::move(queue.front());
  queue.pop_front();
  virtual_now_ = std::max(virtual_now_, letter.arrives);
  return letter;
}

std::optional<Letter> StagePost::take_command() {
  if (!has(Subject::train)) return std::nullopt;
  Letter letter = take(Subject::train);
  // A resumed run repeats work that began before its checkpoint.
  if (letter.subject == Subject::train) virtual_now_ = letter.arrives;
  return letter;
}

void StagePost::send(Node to, Letter letter) {
  letter.from = self;
  letter.sent = virtual_now_;
  send_(to, std::move(letter));
}

Seconds StagePost::now() const {
  if (is_virtual_) return virtual_now_;
  return std::chrono::duration<double>(std::chrono::steady_clock::now() - start_).count();
}

}  // namespace gossamer
