#pragma once

#include <limits>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "server/actions.h"
#include "server/events.h"

namespace gossamer {

// Tracks one poll of clients outside training, such as a federated evaluation: who was asked, the deadline,
// and the answers so far. A coordinator opens one phase at a time, and forwards events to it while it is
// open. It has no I/O and no clock.
class Phase {
 public:
  static constexpr Seconds kNoDeadline = std::numeric_limits<Seconds>::infinity();

  // Opens a poll of `clients`. `task` is one of the tasks of WorkTerms.
  // `number` tells apart several polls of one round and task. If it is above 0, answers must repeat it.
  void open(Round round, std::int64_t task, std::set<ClientId> clients, Seconds until = kNoDeadline,
            std::int64_t number = 0);
  // Returns the request for some of the polled clients, whose ids must ascend. The task defines `content`.
  SendModel ask(std::vector<ClientId> clients, Compressed content, Seconds now);
  // Repeats the request for a client that has reconnected without answering. Returns no action for other
  // events.
  Actions ask_again(const Event& event, Seconds now) const;
  // Records the event. Returns false if the caller must handle it too.
  bool hear(const Event& event, Seconds now);

  bool is_open() const noexcept { return open_; }
  // Returns true once the deadline has passed, or every client has answered or left.
  bool is_over() const noexcept { return open_ && (late_ || waiting_.empty()); }
  // Returns the clients that have neither answered nor left.
  const std::set<ClientId>& waiting() const noexcept { return waiting_; }

  struct Outcome {
    std::map<ClientId, CompressedUpdate> answers;
    Actions actions;  // tell late clients that they need not answer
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

// Returns whether the event carries the answer to a poll rather than a training update.
bool is_answer(const Event& event);

}  // namespace gossamer
