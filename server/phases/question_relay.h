#pragma once

#include <optional>

#include "core/subtree_report.h"
#include "server/members.h"
#include "server/phases/phase.h"

namespace gossamer {

// An aggregator's part in the phases of its root: passes a question to all children that are here, and
// bundles their answers. It knows no task. No I/O, no clock.
class QuestionRelay {
 public:
  struct Order {
    Round round;  // the parent's
    WorkTerms terms;
    Compressed content;
    Round round_below;  // as the children count
  };

  explicit QuestionRelay(ClientId self) : self_(self) {}

  // Replaces an earlier question: the parent waits for one at a time.
  void take(Order order);
  // The parent has gone on without the answer.
  void forget();
  bool is_asking() const noexcept { return poll_.is_open(); }

  // Returns whether the event is used up. Adds a repeated question to `actions`.
  bool hear(const Event& event, Seconds now, Actions& actions);
  // Whenever the children rest: asks them, or reports their answers with the bytes in `below`.
  Actions advance(const Members& children, SubtreeReport& below, Seconds now);
  // The answer to a Brief, which the aggregator keeps for its children.
  Report acknowledge(Round round, const WorkTerms& terms) const;

 private:
  const ClientId self_;
  std::optional<Order> order_;
  Phase poll_;
};

}  // namespace gossamer
