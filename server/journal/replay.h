#pragma once

#include <optional>
#include <utility>

#include "server/coordinator.h"
#include "server/journal/journal.h"
#include "server/run_keeper.h"

namespace gossamer {

// Where a coordinator stands after its journal.
struct Replayed {
  Seconds now = 0;     // when it was last told something
  bool begun = false;  // a round is under way
  std::optional<std::pair<Round, Seconds>> deadline;
  Actions left;  // what the driver has still to do
};

// Tells a coordinator, which stands at its checkpoint, all that has happened since. Models are not sent
// again: clients get theirs when they come back. Throws FileError if the journal does not fit.
Replayed replay(Journal& journal, Coordinator& coordinator, RunKeeper& keeper);

}  // namespace gossamer
