#pragma once

#include "cli/federation.h"
#include "comms/transport.h"
#include "engine/coordinators.h"

namespace gossamer {

class MpiSession;

// The same commands for peers: each runs to the end.
void simulate_peers(Federation& federation);
void train_peers(Federation& federation, MpiSession& session);
// Returns the exit code.
int run_peer(Federation& federation, Transport& transport, ClientId client);

// What peers send in a round, all together, and how long their exchange takes on virtual links.
struct PeerPlan {
  std::uint64_t bytes = 0;
  bool known = true;  // otherwise at most so many
  std::string form;   // of compressed sums; empty: there are none
  Seconds exchange = 0;
};
PeerPlan plan_of_peers(const Options& options, const Model& model, const FederatedData& data);

}  // namespace gossamer
