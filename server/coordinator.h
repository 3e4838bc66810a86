#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "core/versioned_model.h"
#include "server/actions.h"
#include "server/aggregators/update_ranges.h"
#include "server/events.h"
#include "server/members.h"
#include "server/sync/sync_policy.h"

namespace gossamer {

class Strategy;

// What a driver drives: events go in, each with the driver's time; actions come out. Deterministic, and the
// same in simulation, under MPI and over ZeroMQ. Not thread-safe.
class Coordinator : public VersionedModel {
 public:
  virtual Actions handle(Event event, Seconds now) = 0;

  Actions joined(ClientId client, Seconds now) { return handle(Joined{client}, now); }
  Actions begin(Seconds now) { return handle(Begin{}, now); }
  Actions left(ClientId client, std::string reason, Seconds now) {
    return handle(Left{client, std::move(reason)}, now);
  }
  Actions arrived(CompressedUpdate update, Seconds now) { return handle(Arrived{std::move(update)}, now); }
  Actions dropped(ClientId client, Round round, Seconds now) { return handle(Dropped{client, round}, now); }
  Actions deadline(Round token, Seconds now) { return handle(Deadline{token}, now); }
  Actions ready(ClientId client, Seconds now) { return handle(Ready{client}, now); }
  Actions committed(std::optional<double> accuracy, Seconds now) { return handle(Committed{accuracy}, now); }

  virtual const Progress& progress() const noexcept = 0;
  // Whose events these are: so many ids from the first on.
  virtual const Children& children() const noexcept = 0;
  virtual std::int64_t population() const noexcept = 0;
  virtual bool is_present(ClientId client) const = 0;
  // Ascending.
  std::vector<ClientId> present() const;
  // After a Commit: events that replace its Committed for a coordinator restored from a checkpoint of this
  // moment, so that it goes on exactly as this one.
  virtual std::vector<Event> roll_call() const;
  // Before the first event, for a root in lockstep. `strategy` outlives this object.
  virtual void use(Strategy& strategy);
  // Before the first event. Without it, a robust aggregator keeps a round's decoded updates in memory.
  virtual void spill_with(const Spill& /*spill*/) {}
  // These clients are stalled: they are not drawn or waited for while others suffice. A Deadline with the token
  // -1 follows, for the actions. Not for a run with a journal, which has only events.
  virtual void avoid(const std::vector<ClientId>& /*stalled*/) {}
  virtual const ParameterLayout& layout() const { return *model()->layout; }
};

}  // namespace gossamer
