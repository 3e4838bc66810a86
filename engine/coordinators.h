#pragma once

#include <memory>

#include "engine/run_setup.h"
#include "server/remote_shards.h"
#include "server/tree_coordinator.h"

namespace gossamer {

// Returns whether the participants of this run are peers without a server (topology.name).
bool are_peers(const Options& options);

// Parts of the server that live in other processes. By default all live in the root's.
struct ServerParts {
  bool aggregators_apart = false;
  std::shared_ptr<RemoteShards> shards{};  // from make_remote_shards()
  LinkTimes link_times{};                  // for a simulated tree
};

// The coordinator of a run's root, in a simulation, under mpirun and over ZeroMQ alike. Not for peers.
std::unique_ptr<Coordinator> choose_coordinator(const RunSetup& setup, ServerParts parts = {});

// An aggregator in a process of its own.
std::unique_ptr<EdgeAggregator> make_edge_aggregator(const RunSetup& setup, const TreePlan& plan,
                                                     const TreeNode& node);

}  // namespace gossamer
