#pragma once

#include <memory>

#include "engine/run_setup.h"
#include "server/shards/remote_shards.h"
#include "server/tree/tree_coordinator.h"

namespace gossamer {

// Returns whether the participants of this run are peers without a server (topology.name).
bool are_peers(const Options& options);

// What drives a run whose clients talk to this process alone: a tree as a whole, all shards of a server, or a
// server's coordinator. It has the phases that follow from the options alone, which scaling does not.
std::unique_ptr<Coordinator> make_coordinator(const Options& options,
                                              std::shared_ptr<const Parameters> initial,
                                              LinkTimes times = {});
std::unique_ptr<Coordinator> make_coordinator(const Options& options,
                                              std::shared_ptr<const Parameters> initial, LinkTimes times,
                                              RoundPhases phases);

// Parts of the server that live in other processes. By default all live in the root's.
struct ServerParts {
  bool aggregators_apart = false;
  std::shared_ptr<RemoteShards> shards{};  // from make_remote_shards()
  LinkTimes link_times{};                  // for a simulated tree
};

// Returns the root server's coordinator, which is the same in a simulation, under mpirun and over ZeroMQ.
// Requires that are_peers() is false.
std::unique_ptr<Coordinator> choose_coordinator(const RunSetup& setup, ServerParts parts = {});

// Returns the coordinator of a tree's aggregator that runs in its own process.
std::unique_ptr<EdgeAggregator> make_edge_aggregator(const RunSetup& setup, const TreePlan& plan,
                                                     const TreeNode& node);

}  // namespace gossamer
