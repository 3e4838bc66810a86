#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "core/options.h"
#include "server/coordinator.h"

namespace gossamer {

// Implements cohort.wait_s between a driver and its coordinator. If a client of cohort.wait_for is missing,
// it holds back that loss and all answers, which pauses the run. To the coordinator and the journal, a client
// that returns in time has only reconnected. No I/O and no clock.
class SiteWait {
 public:
  // `can_return`: whether lost clients can be started again, which ranks of mpirun cannot.
  SiteWait(const Options& options, bool can_return);

  // Takes an event of a run that has begun, and returns those to pass to the coordinator now, in order.
  // `is_final`: the leaving client has announced its departure, or is expelled.
  std::vector<Event> hear(Event event, const Coordinator& coordinator, Seconds now, bool is_final = false);
  // Returns all held events once the wait has timed out; otherwise none.
  std::vector<Event> due(Seconds now);

  // Ends the wait if the run can go on without the missing clients.
  std::vector<Event> go_on(const Coordinator& coordinator);

  std::vector<ClientId> missing() const;
  bool is_on() const noexcept { return !missing_.empty(); }
  bool is_final_loss(FailureCode code) const noexcept {
    return code == FailureCode::flood || (only_for_links_ && code == FailureCode::closed);
  }
  // Stops waiting for a missing client that will not return.
  std::vector<Event> give_up(ClientId client);
  // Returns a log line about the wait. Requires is_on().
  std::string describe(const Children& children) const;

 private:
  std::int64_t connected_count(const Coordinator& coordinator) const;
  std::vector<Event> release_events(std::vector<Event> events, const std::string& remark);

  bool only_for_links_;  // cohort.wait_s = 0, as in older stored runs: wait only for broken links
  Seconds patience_s_;
  std::int64_t min_size_;
  std::string wait_for_;
  Seconds until_ = 0;
  std::map<ClientId, std::string> missing_;  // lost clients and the reasons, not yet told to the coordinator
  std::vector<Event> held_;
};

}  // namespace gossamer
