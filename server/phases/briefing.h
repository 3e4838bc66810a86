#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "server/events.h"
#include "server/members.h"
#include "server/phases/round_phase.h"

namespace gossamer {

// A gate between a coordinator and its driver: nothing is sent to a child before it has acknowledged the
// run's Brief. Meanwhile the coordinator's actions are held and its events queue up in their order.
// No I/O, no clock.
//
//   Actions actions = briefing.hear(event, now);
//   while (auto next = briefing.next()) append(actions, briefing.pass(coordinate(*next), now));
class Briefing {
 public:
  Briefing(ClientId first_child, std::int64_t children);

  // Sets the brief. If it differs from the previous one, all children must acknowledge it again.
  void set(Brief brief);
  bool has_brief() const noexcept { return brief_.has_value(); }
  bool is_briefed(ClientId child) const { return states_[index_of(child)] == State::briefed; }

  // Queues an event as it happens. Returns the held actions if their wait is over.
  Actions hear(Event event, Seconds now);
  // Returns the next queued event; nothing while actions are held.
  std::optional<Event> next();
  // Puts events that next() has returned back at the front of the queue.
  void requeue_events(std::vector<Event> events);
  // Returns the actions, or holds them and returns the brief for the children that must acknowledge it first.
  Actions pass(Actions actions, Seconds now);

 private:
  enum class State : std::uint8_t { away, unbriefed, briefed };

  std::size_t index_of(ClientId child) const noexcept { return static_cast<std::size_t>(child - first_); }
  void drop_sends_to_rejoining(Actions& actions);
  void set_state(ClientId child, State state);
  bool is_acknowledgement(const Event& event) const;
  SendModel question_with_brief(std::vector<ClientId> children, Seconds now) const;
  Actions release_actions(Seconds now);

  const ClientId first_;
  std::vector<State> states_;
  std::int64_t briefed_ = 0;
  std::optional<Brief> brief_;
  std::deque<Event> queue_;

  Actions held_;
  Seconds held_since_ = 0;
  Round round_ = 0;             // the held actions' round
  std::set<ClientId> waiting_;  // children yet to acknowledge the brief
  // The deadline of a dropped send, for its round's next one.
  std::optional<std::pair<Round, Seconds>> unsent_deadline_;
};

}  // namespace gossamer
