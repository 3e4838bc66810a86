#pragma once

#include <cstdint>
#include <string>

#include "comms/transport.h"
#include "server/coordinator.h"
#include "server/driver/run_clock.h"
#include "server/journal/journal.h"
#include "server/run_keeper.h"

namespace gossamer {

// A coordinator with its journal and its keeper, and the order in which the three hear of events, work and
// commits. That order lets a killed server go on, and keeps a private one from releasing a round twice.
// One thread.
class JournaledRun {
 public:
  // All outlive it. `keeper` is null for an aggregator, whose parent keeps the run.
  JournaledRun(Coordinator& coordinator, RunKeeper* keeper, RunClock& clock);

  // Replays the journal, and writes to it from now on. Returns the actions that the earlier process had left
  // undone. If work had begun, the clock stands still while none of its clients is back.
  Actions take_up(Journal& journal);
  // Each event goes this way, and into the journal first.
  Actions tell(Event event);
  // Before a model leaves. Returns false if that would pass privacy.target_epsilon.
  bool begin_work(const SendModel& send);
  // In place of begin_work() and the sending. Returns what follows the answer.
  Actions ask_second_server(const SendModel& question);
  // Records the round and returns what follows it.
  Actions record(const Commit& commit);
  // A run that has failed is not replayed: whoever starts it again wants another outcome.
  void give_up();

  const Coordinator& coordinator() const noexcept { return coordinator_; }
  // Coordinator::avoid(), with the event that follows it.
  Actions avoid(const std::vector<ClientId>& stalled) {
    coordinator_.avoid(stalled);
    return tell(Deadline{-1});
  }
  // Whether a model has been sent, by this process or an earlier one.
  bool has_begun() const noexcept { return begun_; }
  Seconds now() const { return clock_.now(); }
  std::string name_of(ClientId client) const { return coordinator_.children().name_of(client); }

  // For the summary. Round 0 is the one under way.
  void note(ClientId client, const std::string& reason, Round round = 0);
  void note(const Scaled& scaled) const { keeper_->note(scaled); }
  // The keeper's, or an aggregator's own.
  TimeBook& times() noexcept { return *times_; }
  // Counts an update's frame, and moves its notes of times into times(). They count as control, so that
  // bytes_up equals a simulation's.
  void count_update(Frame& update);
  void count_up(std::uint64_t bytes);
  void count_down(std::uint64_t bytes);
  // Both directions: what the transport has sent since the last call, and what was received.
  void count_control(const Traffic& sent, std::uint64_t received_bytes);
  void count_control(const Traffic& sent, const Result<Message>& received);

 private:
  void renew_key(Seconds at);

  Coordinator& coordinator_;
  RunKeeper* keeper_;
  RunClock& clock_;
  std::shared_ptr<TimeBook> times_;
  Journal* journal_ = nullptr;
  bool begun_ = false;
  std::uint64_t sent_control_ = 0;
};

}  // namespace gossamer
