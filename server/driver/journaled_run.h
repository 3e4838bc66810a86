#pragma once

#include <cstdint>
#include <string>

#include "comms/transport.h"
#include "server/coordinator.h"
#include "server/driver/run_clock.h"
#include "server/journal/journal.h"
#include "server/keeper/run_keeper.h"

namespace gossamer {

// Passes events, work and commits to a coordinator, its journal and its RunKeeper in the order that lets a
// killed server resume, and keeps a private one from releasing a round twice. One thread.
class JournaledRun {
 public:
  // All arguments must outlive it. `keeper` is null for an aggregator, whose parent records the run.
  JournaledRun(Coordinator& coordinator, RunKeeper* keeper, RunClock& clock);

  // Replays the journal, and writes to it from now on. Returns the actions that the earlier process left
  // undone. If training had begun, the clock is paused until a client reconnects.
  Actions take_up(Journal& journal);
  // Journals an event, and then passes it to the coordinator. Every event goes through here.
  Actions tell(Event event);
  // Call before a model is sent. Returns false if sending it would exceed privacy.target_epsilon.
  bool begin_work(const SendModel& send);
  // Asks the second server, instead of begin_work() and sending. Returns the actions that follow its answer.
  Actions ask_second_server(const SendModel& question);
  // Records the round and returns the actions that follow.
  Actions record(const Commit& commit);
  // Ends the journal of a failed run, so that a restart does not replay the failure.
  void give_up();

  const Coordinator& coordinator() const noexcept { return coordinator_; }
  // Calls Coordinator::avoid(), and then sends a dummy Deadline so that the coordinator acts on it.
  Actions avoid(const std::vector<ClientId>& stalled) {
    coordinator_.avoid(stalled);
    return tell(Deadline{-1});
  }
  // Returns whether a model has been sent, by this process or an earlier one.
  bool has_begun() const noexcept { return begun_; }
  Seconds now() const { return clock_.now(); }
  std::string name_of(ClientId client) const { return coordinator_.children().name_of(client); }

  // Adds an incident to the run's summary. Round 0 means the current round.
  void note(ClientId client, const std::string& reason, Round round = 0);
  void note(const Scaled& scaled) const { keeper_->note(scaled); }
  // Returns the record of times: the RunKeeper's, or an aggregator's own.
  TimeBook& times() noexcept { return *times_; }
  // Counts an update's frame, and moves its timing notes into times(). Those count as control bytes, so that
  // bytes_up equals a simulation's.
  void count_update(Frame& update);
  void count_bytes_up(std::uint64_t bytes);
  void count_bytes_down(std::uint64_t bytes);
  // Counts control bytes in both directions: those sent since the last call, and those received.
  void count_control(const Traffic& sent, std::uint64_t received_bytes);
  void count_control(const Traffic& sent, const Result<Message>& received);

 private:
  void renew_noise_key(Seconds at);

  Coordinator& coordinator_;
  RunKeeper* keeper_;
  RunClock& clock_;
  std::shared_ptr<TimeBook> times_;
  Journal* journal_ = nullptr;
  bool begun_ = false;
  std::uint64_t sent_control_ = 0;
};

}  // namespace gossamer
