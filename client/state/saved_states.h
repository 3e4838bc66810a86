#pragma once

#include <filesystem>
#include <span>
#include <string>
#include <vector>

#include "client/state/client_states.h"

// Client states in checkpoints: a simulation stores them in the coordinator's file, and a run under mpirun in
// one file per rank. Either kind can be resumed as the other, with any number of ranks. If the coordinator's
// file has states, they hold for all clients.
namespace gossamer {

bool clients_keep_state(const Options& options);

// Writes the checkpoint file of the rank that has `clients`, which must not be empty. Throws RunError.
void save_rank_states(const std::filesystem::path& folder, Round round, std::span<const ClientId> clients,
                      const ClientStates& states);

// Restores the states of `clients`. Returns the clients that no file of the round covers. Throws FileError.
std::vector<ClientId> restore_states(const Options& options, const ParameterLayout& layout,
                                     const std::filesystem::path& folder, Round round,
                                     std::span<const ClientId> clients, ClientStates& states);

// Loads the states that the `checkpoint` of this round has, or its ranks' files. Returns their clients.
std::vector<ClientId> load_all_states(const Options& options, const ParameterLayout& layout,
                                      const CheckpointReader& checkpoint, const std::filesystem::path& folder,
                                      Round round, ClientStates& states);

// Restores all clients of a simulation, whose coordinator has read `checkpoint`. Warns of lost states.
void restore_simulated_states(const Options& options, const ParameterLayout& layout,
                              const CheckpointReader& checkpoint, const std::filesystem::path& folder,
                              Round round, ClientStates& states);

// Warns that `client` and `others` more clients continue a run without their earlier states.
void warn_of_lost_states(const Options& options, ClientId client, std::size_t others);

}  // namespace gossamer
