#pragma once

#include "engine/run.h"
#include "simulation/simulated_clients.h"
#include "simulation/virtual_peers.h"

// Runs training in virtual time, with built-in clients or a user's loop. Both overloads of simulate() throw
// like run_to_end().
namespace gossamer {

// Returns an empty store for the simulated clients' states, which spills to disk beyond run.client_state_mb.
ClientStates client_states_in(const RunFolder& folder, const Options& options);

struct SimulationRules {
  // True if a user's loop keeps client states, which the settings alone do not reveal.
  bool has_loop_states = false;
};

// Simulates a parameter server or a tree. If a stop is requested, it writes a checkpoint; a run that cannot
// be saved inside a round first completes that round.
RunResult simulate(RunSetup& setup, RunFolder folder, SimulatedClients& clients, SimulationRules rules = {});

// Simulates all-reduce or gossip. If a stop is requested, the peers complete the rounds that were granted.
// `states` holds the states of a user's loop, which go into the checkpoints.
RunResult simulate(RunSetup& setup, RunFolder folder, VirtualPeers& peers, ClientStates* states = nullptr);

}  // namespace gossamer
