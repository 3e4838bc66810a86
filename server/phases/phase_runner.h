#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "server/members.h"
#include "server/phases/briefing.h"
#include "server/phases/phase.h"
#include "server/phases/round_phase.h"

namespace gossamer {

// Runs the phases of a coordinator in lockstep: sends their questions, collects the answers, and holds back
// the events that the coordinator must not see meanwhile. Those follow when the training has begun, or after
// the round's Committed. No I/O, no clock.
class PhaseRunner {
 public:
  PhaseRunner(RoundPhases phases, const Members& members);

  bool empty() const noexcept { return phases_.empty(); }

  // Queue an event, take the next one, and filter the resulting actions, as Briefing's hear(), next() and
  // pass().
  Actions queue(Event event, Seconds now) { return briefing_.hear(std::move(event), now); }
  std::optional<Event> next() { return briefing_.next(); }
  Actions pass(Actions actions, Seconds now);
  // Consumes or holds an event. Returns nothing if the coordinator must handle it now.
  std::optional<Actions> intercept(const Event& event, Seconds now);
  // Returns whether the open poll has all its answers, so that advance() is next.
  bool is_due() const noexcept { return poll_.is_over(); }

  void open_round(RoundView view);
  RoundView& view() { return *view_; }
  void observe(const CompressedUpdate& update);
  void observe_sum(const AnswerSum& sum);
  void begin(Moment moment);
  Moment moment() const noexcept { return moment_; }
  // Runs the phases of the current moment. Returns their verdict, or nothing while one waits for answers.
  std::optional<Verdict> advance(const Members& members, Seconds now, Actions& actions);
  std::optional<std::string> ends_run() const;

  // Completes a Coordinator::roll_call(): adds the held events, and marks the clients that have the brief.
  void complete(std::vector<Event>& roll_call) const;
  // Takes only the held Joined and Left events, and only if a phase needs_current_members().
  std::vector<Event> take_comings_and_goings();
  void save(CheckpointWriter& writer) const;
  void restore(const CheckpointReader& reader);

 private:
  std::vector<Event> take_held_events() { return std::exchange(held_, {}); }
  void open_poll(Poll poll, const Members& members, Seconds now, Actions& actions);
  Verdict close_poll(const Children& children, Actions& actions);
  std::vector<ClientId> connected_members(const Members& members) const;

  const RoundPhases phases_;
  Briefing briefing_;
  std::optional<RoundView> view_;
  Moment moment_ = Moment::prepare;
  std::size_t current_ = 0;  // an index into phases_
  std::int64_t polls_ = 0;   // the number of polls that the current phase has closed
  Phase poll_;
  std::vector<Event> held_;
};

}  // namespace gossamer
