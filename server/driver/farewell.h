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
  // How long to wait for clients to disconnect; after a complete run, counted from the end of the last
  // transfer. Not set under mpirun.
  std::optional<std::chrono::duration<double>> patience;
  // Whether to wait also for clients that have not reconnected since the server's restart.
  bool awaits_returning = false;
  // Whether to wait only until clients have received the end. A user's loop reads it after its training.
  bool is_brief = false;
  std::function<bool()> stop_requested = [] { return false; };
  // How long to wait for clients whose link is lost before they have received the end of the run.
  std::chrono::duration<double> for_lost{0};
};

// Tells every client that the run is over, including clients that connect meanwhile. Returns the number of
// bytes received meanwhile.
std::uint64_t send_off(const Farewell& farewell, const Options& options, Transport& transport,
                       Connections& connections);

}  // namespace gossamer
