#pragma once

#include <optional>

#include "core/notes/subtree_report.h"
#include "server/members.h"
#include "server/phases/phase.h"

namespace gossamer {

// An aggregator's part in the phases of its root: passes a question to all connected children, and bundles
// their answers. It does not interpret the task. No I/O, no clock.
class QuestionRelay {
 public:
  struct Order {
    Round round;  // the parent's round
    WorkTerms terms;
    Compressed content;
    Round round_below;  // the same round as the aggregator's children number it
  };

  explicit QuestionRelay(ClientId self) : self_(self) {}

  // Takes the parent's question, replacing any earlier one: the parent waits for one at a time.
  void take(Order order);
  // Drops the question, since the parent has continued without the answer.
  void forget();
  bool is_asking() const noexcept { return poll_.is_open(); }

  // Returns whether the event was consumed. Adds a repeated question to `actions`.
  bool hear(const Event& event, Seconds now, Actions& actions);
  // Asks the children, or reports their answers with the bytes in `below`. Call whenever they are idle.
  Actions advance(const Members& children, SubtreeReport& below, Seconds now);
  // Returns the acknowledgement of a Brief, which the aggregator keeps for its children.
  Report acknowledge(Round round, const WorkTerms& terms) const;

 private:
  const ClientId self_;
  std::optional<Order> order_;
  Phase poll_;
};

}  // namespace gossamer
