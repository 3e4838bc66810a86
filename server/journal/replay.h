#pragma once

#include <optional>
#include <utility>

#include "server/coordinator.h"
#include "server/journal/journal.h"
#include "server/keeper/run_keeper.h"

namespace gossamer {

// The state of a run after its journal was replayed.
struct Replayed {
  Seconds now = 0;     // the time of the last event
  bool begun = false;  // a round is under way
  std::optional<std::pair<Round, Seconds>> deadline;
  Actions left;  // actions that the driver has yet to carry out
};

// Replays the journal's events to a coordinator restored from its checkpoint. Does not send models again:
// clients get theirs when they reconnect. Throws FileError if the journal does not fit.
Replayed replay(Journal& journal, Coordinator& coordinator, RunKeeper& keeper);

}  // namespace gossamer
