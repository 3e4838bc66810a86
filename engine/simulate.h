#pragma once

#include "engine/run.h"
#include "simulation/simulated_clients.h"
#include "simulation/virtual_peers.h"

// The course of a run in virtual time, whoever trains. Both functions throw like run_to_end().
namespace gossamer {

// An empty store for the states of a simulation's clients, within run.client_state_mb.
ClientStates client_states_in(const RunFolder& folder, const Options& options);

struct SimulationRules {
  // The training keeps states of which the configuration knows nothing.
  bool has_loop_states = false;
};

// A server or a tree. A stop ends with a checkpoint, and completes the open round if the run cannot be saved
// inside it.
RunResult simulate(RunSetup& setup, RunFolder folder, SimulatedClients& clients, SimulationRules rules = {});

// Peers, which complete their granted rounds after a stop. `states`: of their loops, for the checkpoints.
RunResult simulate(RunSetup& setup, RunFolder folder, VirtualPeers& peers, ClientStates* states = nullptr);

}  // namespace gossamer
