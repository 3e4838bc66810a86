#pragma once

#include <array>
#include <chrono>
#include <deque>
#include <functional>
#include <optional>

#include "pipeline/messages.h"

namespace gossamer {

// A node's letters, and its clock. In virtual time the clock moves by pass(), and to the arrival of each
// letter that is taken, so no result depends on the order in which nodes run.
class StagePost {
 public:
  using Send = std::function<void(Node to, Letter letter)>;
  StagePost(const PipelinePlan& run, Node node, bool is_virtual, Send send);

  // Throws RunError for a letter that this node does not expect.
  void deliver(Letter letter);
  bool has(Subject subject) const { return !queue_of(subject).empty(); }
  // The oldest letter of that subject, which has() one.
  Letter take(Subject subject);
  // The oldest letter of the conductor, or a prediction.
  std::optional<Letter> take_command();
  // Sets `from` and `sent`.
  void send(Node to, Letter letter);

  Seconds now() const;
  void pass(Seconds modelled) noexcept { virtual_now_ += modelled; }

  const PipelinePlan plan;
  const Node self;

 private:
  // Commands keep their order, so they share a queue.
  static std::size_t place_of(Subject subject) noexcept {
    return subject <= Subject::predict ? 0 : static_cast<std::size_t>(subject);
  }
  const std::deque<Letter>& queue_of(Subject subject) const { return queues_[place_of(subject)]; }

  bool is_virtual_;
  Send send_;
  Seconds virtual_now_ = 0;
  std::chrono::steady_clock::time_point start_ = std::chrono::steady_clock::now();
  std::array<std::deque<Letter>, kSubjects> queues_;
};

}  // namespace gossamer
