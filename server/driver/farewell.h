#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>

#include "server/actions.h"
#include "server/driver/connections.h"

namespace gossamer {

struct Farewell {
  Finish end;
  // How long clients are waited for, until they have gone; after a whole run, from the end of the last
  // transfer. Not set if mpirun watches over them.
  std::optional<std::chrono::duration<double>> patience;
  // Whether the clients of a killed server are waited for too: the run may end before all are back.
  bool awaits_returning = false;
  // Whether clients are only waited for until they have the news. A foreign loop reads it after its training.
  bool is_brief = false;
  std::function<bool()> stop_requested = [] { return false; };
  // How long clients are waited for whose link is lost before they have the end of the run.
  std::chrono::duration<double> for_lost{0};
};

// Tells every client that the run is over, also those who come while it waits. Returns the bytes that it has
// read meanwhile.
std::uint64_t send_off(const Farewell& farewell, const Options& options, Transport& transport,
                       Connections& connections);

}  // namespace gossamer
