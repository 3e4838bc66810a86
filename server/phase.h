#pragma once

#include <limits>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "server/actions.h"
#include "server/events.h"

namespace gossamer {

// A question that a round asks besides its training, such as for the accuracy of its model: to whom it goes,
// until when, and what they have answered. A coordinator opens one phase after another, and passes events on
// while one is open. No I/O, no clock.
class Phase {
 public:
  static constexpr Seconds kNoDeadline = std::numeric_limits<Seconds>::infinity();

  // `task`: of WorkTerms.
  void open(Round round, std::int64_t task, std::set<ClientId> clients, Seconds until = kNoDeadline);
  // `number`: of the question among those with this round and task. Above 0, answers have to repeat it.
  void open(Round round, std::int64_t task, std::set<ClientId> clients, Seconds until, std::int64_t number);
  // Puts it to some of them, ascending. What a task reads from `content` is its own affair.
  SendModel ask(std::vector<ClientId> clients, Compressed content, Seconds now);
  // Puts its own question again to one who has come back without an answer; nothing for other events.
  Actions ask_again(const Event& event, Seconds now) const;
  // False if the event matters to others too.
  bool hear(const Event& event, Seconds now);

  bool is_open() const noexcept { return open_; }
  // Nobody is waited for any more.
  bool is_over() const noexcept { return open_ && (late_ || waiting_.empty()); }
  // Who has neither answered nor left.
  const std::set<ClientId>& waiting() const noexcept { return waiting_; }

  struct Outcome {
    std::map<ClientId, CompressedUpdate> answers;
    Actions actions;  // those who are late need not answer
  };
  Outcome close();

 private:
  SendModel question(std::vector<ClientId> clients, Compressed content, Seconds now) const;

  bool open_ = false;
  bool late_ = false;
  Round round_ = 0;
  std::int64_t task_ = 0;
  Seconds until_ = kNoDeadline;
  std::int64_t number_ = 0;
  std::vector<std::pair<std::vector<ClientId>, Compressed>> asked_;
  std::set<ClientId> waiting_;
  std::map<ClientId, CompressedUpdate> answers_;
};

// Whether it brings the answer to a question, and no update.
bool is_answer(const Event& event);

}  // namespace gossamer
